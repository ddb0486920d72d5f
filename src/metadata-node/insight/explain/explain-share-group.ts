import { durationText } from '../../../shared/base/duration.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsMigration, whyNoQueue } from '../../../shared/metadata/old-queues.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { GroupView, SharePartition } from '../../../shared/protocol/rest/group-schemas.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'
import { many } from './queue-words.ts'
import { retentionFindings } from './retention-findings.ts'

const LATE_MS = 60_000
const PARTITIONS_TOLD = 5

/** Says why the records of a share group do not move, or that they do. `whyNoLeader` explains a partition without a leader. */
export function explainShareGroup(
  group: GroupView,
  image: Image,
  whyNoLeader: (topic: string, partition: number) => readonly Finding[],
): Finding[] {
  const { groupId, members, losses = [], offsets, lag } = group
  const { partitions } = group.share!
  const { isPaused } = shareRulesOf(image.cluster, groupId)
  if (members.length === 0 && awaitsMigration(image, groupId))
    return [finding('NOBODY_READS', whyNoQueue(image, groupId)!.message)]
  const findings = [
    ...retentionFindings(groupId, losses, offsets),
    ...partitions
      .filter(({ end }) => end === null)
      .slice(0, PARTITIONS_TOLD)
      .flatMap(({ topic, partition }) => whyNoLeader(topic, partition))
      .filter(({ code }) => code !== 'HEALTHY'),
    ...(isPaused ? [paused(groupId)] : []),
    ...(members.length === 0 && lag
      ? [
          finding(
            'NOBODY_READS',
            `share group ${groupId} has no members, and ${many(lag, 'unfinished record')}`,
            { remedy: 'start its consumers; if they have ended, their logs say why' },
          ),
        ]
      : []),
    ...partitions.flatMap(one => troubleIn(one, members.length > 0 && !isPaused)).slice(0, PARTITIONS_TOLD),
  ]
  const healthy = `share group ${groupId} has ${many(members.length, 'member')} and ${many(lag ?? 0, 'unfinished record')}, and nothing holds it up`
  return findings.length > 0 ? findings : [finding('HEALTHY', healthy)]
}

function paused(groupId: string): Finding {
  return finding('QUEUE_PAUSED', `share group ${groupId} is paused`, {
    remedy: dmq('config remove', ['dmq.share.paused'], { '--group': groupId }),
  })
}

function troubleIn(one: SharePartition, isRead: boolean): Finding[] {
  const name = `${one.topic}-${one.partition}`
  if (one.letterFault !== null)
    return [
      finding(
        'LETTERS_UNWRITTEN',
        `dead letters cannot be written: ${name} keeps ${many(one.dying, 'record')} until they can`,
        {
          because: [finding('LETTERS_UNWRITTEN', one.letterFault)],
        },
      ),
    ]
  if (one.available > 0 && one.unfinished >= one.unfinishedMax)
    return [
      finding(
        'LIMIT_REACHED',
        `${name} hands out no new records: ${one.unfinished} are unfinished, which is the limit`,
        {
          remedy: 'let consumers finish them, or give its leader and its coordinator more --memory',
        },
      ),
    ]
  if (one.waitsForTransaction && one.available === 0)
    return [
      finding(
        'TRANSACTION_OPEN',
        `a transaction is open in ${name}, and the records behind it wait for its end`,
        {
          remedy: advice`if it stays: ${dmq('transaction list')} shows it, and ${dmq('transaction abort')} ends it`,
        },
      ),
    ]
  if (!isRead || one.oldestAvailableMs <= LATE_MS) return []
  return [
    finding(
      'LAGS',
      `${name} is behind by ${durationText(one.oldestAvailableMs)}: it has ${many(one.available, 'available record')}`,
    ),
  ]
}
