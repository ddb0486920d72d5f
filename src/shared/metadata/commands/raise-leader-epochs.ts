import type { Decision, Moment } from '../decision.ts'
import type { Image } from '../image.ts'
import type { Partition } from '../table/partition-table.ts'
import { uncleanElectionAllowed } from '../topic-config.ts'
import { changedPartitions } from './partitions-of-broker.ts'

/**
 * Raises all leader epochs after the metadata was recovered from a copy. The copy may be older than the metadata that brokers have followed
 * since. It would then give out some epochs a second time: two leaders of one epoch would write different records at the same offsets, and
 * nobody could tell them apart.
 */
export type RaiseLeaderEpochsCommand = {
  readonly type: 'RaiseLeaderEpochsCommand'
  readonly time: number
} & (
  | {
      /** Number of epochs that are skipped. */
      readonly leap: number
    }
  | {
      /** The first epoch that may be given out. ISRs may be too old as well, so that no replica may lead by them (`recovery.ts`). */
      readonly firstEpoch: number
      /** Set in a clone. Its disks are from different moments, so the last leader is no better a choice than any other replica. */
      readonly allWait?: true
    }
)

export function decide(image: Image, command: RaiseLeaderEpochsCommand, { time }: Moment): Decision {
  const raised = (epoch: number): number =>
    'leap' in command ? epoch + command.leap : Math.max(epoch + 1, command.firstEpoch)

  const changes = image.topicNames.flatMap(name => {
    const topic = image.topic(name)!
    // A topic that allows unclean elections keeps its leaders. Otherwise any live replica would be elected at once, and
    // the last leader is the better choice.
    const keepsLeaders =
      'leap' in command || (!command.allWait && uncleanElectionAllowed(image.configOf(topic)))
    return changedPartitions(image, topic.rows, partition => ({
      ...(keepsLeaders ? partition : withoutLeader(partition)),
      leaderEpoch: raised(partition.leaderEpoch),
      partitionEpoch: raised(partition.partitionEpoch),
      modifiedAt: time,
    }))
  })

  if ('leap' in command) return { changes }
  return { changes: [...changes, { kind: 'clusterSet', cluster: { ...image.cluster, recoveredAt: time } }] }
}

function withoutLeader(partition: Partition): Partition {
  return { ...partition, leader: null, lastKnownLeader: null, isr: 0, elr: 0 }
}
