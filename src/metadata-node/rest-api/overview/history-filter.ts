import { wholeMetadataPermissions } from 'dmq-wire/rest/needs'
import { onCluster, onTopic } from 'dmq-wire/security/acl'
import type { Access } from '../../../shared/security/access.ts'
import type { HistoryEntry } from '../../history/entry.ts'

/** True if the caller may see every topic and every config. */
function seesAllConfigs(access: Access): boolean {
  return wholeMetadataPermissions(access).every(need => access.sees(need))
}

/** Returns a function that takes from an entry the configs, and the names of users, that the caller may not see. */
export function historyFilter(access: Access): (entry: HistoryEntry) => HistoryEntry {
  if (seesAllConfigs(access)) return entry => entry
  const seesUsers = access.sees(onCluster('DESCRIBE'))
  return entry => {
    const text = textWithoutConfigs(access, entry)
    if (seesUsers || entry.who === access.caller.principal) return { ...entry, text }
    const { who: _, ...anonymous } = entry
    return { ...anonymous, text, idempotencyKey: null }
  }
}

/** An entry keeps its sentence only, so the values cannot be taken out one by one. */
function textWithoutConfigs(access: Access, { commandType, text, topics }: HistoryEntry): string {
  const seesCluster = (): boolean => access.sees(onCluster('DESCRIBE_CONFIGS'))
  switch (commandType) {
    case 'UpdateTopicConfigCommand':
      return topics.length > 0 && topics.every(topic => access.sees(onTopic('DESCRIBE_CONFIGS', topic)))
        ? text
        : `configs of topic ${topics.join(', ')} were changed`
    case 'ChangeClusterConfigCommand':
      return seesCluster() ? text : 'configs of all brokers were changed'
    case 'ChangeQuotaCommand':
      return seesCluster() ? text : 'a quota was changed'
    case 'ChangeOwnConfigCommand':
      return 'configs of a broker or a group were changed'
    case 'NoteRejectionCommand':
      return 'a request was refused'
    default:
      return text
  }
}
