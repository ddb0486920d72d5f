import { DmqError } from 'dmq-wire/base/errors'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { sleep } from '../../../shared/io/clock.ts'
import type { ReplicasChange } from '../../../shared/metadata/commands/alter-replicas.ts'
import { RECOVERIES_OUTLAST_MOVES, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { isWaiting } from '../../../shared/metadata/reassignment.ts'
import type { StorageAsker } from '../../node/storage-requests.ts'
import type { Controller } from '../controller.ts'
import { submitInParts } from '../in-parts.ts'
import { ownWrite } from '../proposer.ts'
import { nameOf, partitionAt, type ReportedPartition, reportsOn } from './log-reports.ts'
import { longestLog } from './recovery-verdict.ts'

/** A broker takes a kept log back as soon as the metadata reaches it. */
const TAKE_BACK_MS = 100
const TAKE_BACK_ATTEMPTS = 20

export type ElectionParts = StorageAsker & { readonly controller: Controller }

/**
 * Finds the live replicas that would lose the fewest records if they led, for an unclean election that an operator has asked for. Returns the
 * broker for each partition by `topic-partition`. A broker that keeps a longer log is made a replica first.
 */
export async function longestLogs(
  context: ElectionParts,
  partitions: readonly TopicPartition[],
): Promise<ReadonlyMap<string, number>> {
  const best = new Map<string, number>()
  let left = partitions
  for (let attempt = 1; left.length > 0; attempt++) {
    const reported = await reportsOn(context, left)
    for (const one of reported) {
      const longest = longestLog(canTakeBack(context.metadata.image) ? one.reports : withoutKept(one))
      if (longest !== null) best.set(nameOf(one), longest.brokerId)
    }
    const kept = reported.filter(({ reports }) => longestLog(reports)?.isKept)
    if (kept.length === 0 || !canTakeBack(context.metadata.image)) break
    if (attempt === TAKE_BACK_ATTEMPTS) throw notTakenBack(kept[0]!)
    await takeBackLogs(context, kept)
    await sleep(context.clock, TAKE_BACK_MS)
    left = kept
  }
  return best
}

function withoutKept({ reports }: ReportedPartition): ReportedPartition['reports'] {
  return reports.map(({ kept: _, ...report }) => report)
}

function notTakenBack(one: ReportedPartition): DmqError {
  const { brokerId } = longestLog(one.reports)!
  return new DmqError(
    'COORDINATOR_NOT_AVAILABLE',
    `broker ${brokerId} keeps the longest log of ${nameOf(one)}, and has not become its replica yet. Try again`,
  )
}

/** Below that level a move ends the wait of a partition, so the broker would begin a new log. */
export function canTakeBack({ cluster }: Image): boolean {
  return supports(cluster, RECOVERIES_OUTLAST_MOVES)
}

/** Moves a replica of each partition to the broker that keeps its longest log. */
export async function takeBackLogs(
  { metadata, controller }: ElectionParts,
  partitions: readonly ReportedPartition[],
): Promise<void> {
  const changes = partitions.flatMap(one => moveToKeeper(metadata.image, one))
  if (changes.length === 0) return
  await submitInParts(controller.duties.proposer, ownWrite('recovery'), changes, some => ({
    type: 'AlterReplicasCommand',
    cause: 'MANUAL',
    changes: some,
  }))
}

/** The keeper takes the place of the replica with the shortest log, which stays until the partition has a leader. */
function moveToKeeper(image: Image, { topic, partition: id, reports }: ReportedPartition): ReplicasChange[] {
  const partition = partitionAt(image, { topic, partition: id })
  const keeper = longestLog(reports)!.brokerId
  if (partition === null || partition.replicas.includes(keeper)) return []
  const place = { topic, partition: id, partitionEpoch: partition.partitionEpoch }
  // A move that waits for its turn cannot be replaced, so it is cancelled first.
  if (isWaiting(partition)) return [{ ...place, replicas: null }]
  const endAt = (brokerId: number): number => reports.find(one => one.brokerId === brokerId)?.log?.end ?? -1
  const target = partition.reassignment?.target ?? partition.replicas
  const shortest = target.reduceRight((least, one) => (endAt(one) < endAt(least) ? one : least))
  const others = target.filter(one => one !== shortest && image.broker(one) !== undefined)
  return [{ ...place, replicas: [keeper, ...others] }]
}
