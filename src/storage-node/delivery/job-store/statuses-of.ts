import { DEAD_JOBS_ARE_ROWS, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { scheduleNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'

/** Returns the schedule that has the statuses of a queue's jobs. Null: it can have no tracked jobs now. */
export function statusesOf(image: Image, queue: string): Topic | null {
  const schedule = scheduleOf(image, queue)
  return schedule?.config[COPY_OF] ? null : schedule
}

/** True if the schedule is the target of `dmq copy`, and is not promoted yet. */
export function areStatusesCopied(image: Image, queue: string): boolean {
  return Boolean(scheduleOf(image, queue)?.config[COPY_OF])
}

function scheduleOf(image: Image, queue: string): Topic | null {
  const schedule = image.topic(scheduleNameOf(queue))
  return schedule !== undefined && scheduleTargetOf(schedule) === queue ? schedule : null
}

/** Returns the schedule of a direct queue. Null: it is none, or its schedule cannot serve. */
export function directScheduleOf(image: Image, queue: string): Topic | null {
  return shareRulesOf(image.cluster, queue).isDirect ? statusesOf(image, queue) : null
}

/** A node of release 0.8 could not read what this one stores of a direct queue. So that rests until no such node can come back. */
export function awaitsUpgrade({ cluster }: Pick<Image, 'cluster'>, queue: string): boolean {
  return !supports(cluster, DEAD_JOBS_ARE_ROWS) && shareRulesOf(cluster, queue).isDirect
}
