import type { Image } from '../../../shared/metadata/image.ts'
import { queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { SCHEDULE_TARGET } from '../../../shared/metadata/topic-config.ts'
import { requireAllQueues } from '../../../shared/rest/rights/queue-needs.ts'
import type { Access } from '../../../shared/security/access.ts'

type Update = Readonly<Record<string, string | null>>

/** Throws unless the caller may make this topic the schedule of its queue. Returns the update as it is to be made. */
export function checkScheduleTarget(access: Access, image: Image, name: string, update: Update): Update {
  const { [SCHEDULE_TARGET]: given, ...others } = update
  const target = given?.trim()
  const topic = image.topic(name)
  if (topic === undefined || !target || name !== queueLogNameOf(target)) return update
  // It changes nothing, unless a request that is under way takes the target away first.
  if (topic.config[SCHEDULE_TARGET] === target) return others
  requireAllQueues(access, `${name} was not the schedule of ${target}, so its writers may have forged flows`)
  return update
}
