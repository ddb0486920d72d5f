import type { Change } from '../change.ts'
import { type Decision, type Moment, type Rejection, reject } from '../decision.ts'
import type { Image } from '../image.ts'
import { disksGivenUp } from '../missing-disks.ts'
import { awaitsReplicas } from '../recovery.ts'
import { bitOf, electAnyone, type Rules } from '../replication.ts'
import type { Partition } from '../table/partition-table.ts'
import { type NamedPartition, rowOf } from './named-partition.ts'
import { revised, rulesFor } from './partitions-of-broker.ts'

/**
 * Elects leaders. PREFERRED: the first replica leads, if it is in the ISR. UNCLEAN: a partition without a leader gets any
 * live replica as leader, and records that only other replicas held are lost. An operator decides that. Each partition
 * succeeds or fails by itself. A replica that leads already is refused, so that the caller can tell this from an election.
 */
export type ElectLeadersCommand = {
  readonly type: 'ElectLeadersCommand'
  readonly time: number
  readonly electionType: 'PREFERRED' | 'UNCLEAN'
  readonly partitions: readonly (NamedPartition & {
    /** Replica that leads after an unclean election, if its broker is live: it has more records than the others. */
    readonly leader?: number
  })[]
}

export function decide(
  image: Image,
  { electionType, partitions }: ElectLeadersCommand,
  moment: Moment,
): Decision {
  const seen = new Map<number, Rejection | null>()
  const changes: Change[] = []
  const givenUp: Partition[] = []

  const results = partitions.map(named => {
    const row = rowOf(image, named)
    if (typeof row !== 'number') return row
    const result = seen.get(row)
    if (result !== undefined) return result

    const before = image.partition(row)
    const elected =
      electionType === 'PREFERRED'
        ? preferred(before, rulesFor(image, before, image))
        : unclean(image, before, named.leader ?? null)

    const rejection = 'rejected' in elected ? atPartition(elected, named) : null
    seen.set(row, rejection)
    if ('rejected' in elected) return rejection
    changes.push({ kind: 'partitionChanged', row, partition: revised(before, elected, moment) })
    if (electionType === 'UNCLEAN') givenUp.push(before)
    return null
  })

  return { changes: [...changes, ...disksGivenUp(image, givenUp)], results }
}

function preferred(partition: Partition, { isActive, isDraining }: Rules): Partition | Rejection {
  const { replicas, isr, leader } = partition
  const first = replicas[0]!
  if (leader === first)
    return reject('ELECTION_NOT_NEEDED', `its preferred leader, broker ${first}, leads it already`)
  const missing = (why: string): Rejection =>
    reject('PREFERRED_LEADER_NOT_AVAILABLE', `its preferred leader, broker ${first}, ${why}`)
  if (!isActive(first)) return missing('is not ONLINE')
  if ((isr & bitOf(replicas, first)) === 0) return missing('is not in the ISR')
  if (isDraining(first)) return missing('is being drained')
  return { ...partition, leader: first, lastKnownLeader: null }
}

function unclean(image: Image, partition: Partition, wanted: number | null): Partition | Rejection {
  if (partition.leader !== null) return reject('ELECTION_NOT_NEEDED', `broker ${partition.leader} leads it`)
  const elected = electAnyone(partition, rulesFor(image, partition, image), wanted)
  // After a recovery, only the replica with the longest log surely has all records that were acknowledged.
  if (wanted !== null && elected.leader !== wanted && awaitsReplicas(image, partition))
    return reject(
      'ELIGIBLE_LEADERS_NOT_AVAILABLE',
      `broker ${wanted}, which has the longest log, cannot lead it`,
    )
  if (elected.leader !== null) return { ...partition, ...elected }
  return reject('ELIGIBLE_LEADERS_NOT_AVAILABLE', 'none of its replicas is on a broker that is ONLINE')
}

function atPartition(
  { rejected, message }: Rejection,
  named: { topic: string; partition: number },
): Rejection {
  return reject(rejected, `partition ${named.topic}-${named.partition}: ${message}`)
}
