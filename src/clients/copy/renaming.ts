// A queue has the name of its topic. So --rename takes the share group of that name along, and configs that name a topic or such
// a group follow. Otherwise a restore beside a live queue would change that queue.
import { queueOfRedrive, redriveGroupOf } from '../../shared/metadata/share-config.ts'
import {
  OWNS_SCHEMAS,
  QUEUE_TOPIC,
  RETENTION_WAITS_FOR,
  SCHEDULE_TARGET,
} from '../../shared/metadata/topic-config.ts'
import type { Config } from './ends.ts'

type Renamed = ReadonlyMap<string, string>
type Mapped = { readonly config: Config; readonly notes: readonly string[] }

export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

/** Returns the id that a share group has at the target. */
export function shareGroupName(renamed: Renamed, groupId: string): string {
  const queue = queueOfRedrive(groupId)
  return queue === null ? (renamed.get(groupId) ?? groupId) : redriveGroupOf(renamed.get(queue) ?? queue)
}

export function renamedTopicConfig(renamed: Renamed, name: string, given: Config): Mapped {
  const config = { ...given }
  const { [RETENTION_WAITS_FOR]: group, [SCHEDULE_TARGET]: target, [QUEUE_TOPIC]: read } = given
  if (read) config[QUEUE_TOPIC] = renamed.get(read) ?? read
  if (group) config[RETENTION_WAITS_FOR] = shareGroupName(renamed, group)
  if (target) config[SCHEDULE_TARGET] = renamed.get(target) ?? target
  if (!renamed.has(name)) return { config, notes: [] }

  // Under another name it is an ordinary topic.
  delete config[OWNS_SCHEMAS]
  if (!target || renamed.has(target)) return { config, notes: [] }
  delete config[SCHEDULE_TARGET]
  return {
    config,
    notes: [
      `it is not a schedule at the target, or it would write to ${target}. Rename that too, or set ${SCHEDULE_TARGET} later`,
    ],
  }
}

export function renamedGroupConfig(renamed: Renamed, groupId: string, given: Config): Mapped {
  const letters = given[DEAD_LETTER_TOPIC]
  if (!letters) return { config: given, notes: [] }
  const isShared = renamed.has(groupId) && !renamed.has(letters)
  return {
    config: { ...given, [DEAD_LETTER_TOPIC]: renamed.get(letters) ?? letters },
    notes: isShared
      ? [`its dead letters still go to ${letters}. Rename that topic too, or change ${DEAD_LETTER_TOPIC}`]
      : [],
  }
}
