import type { Broker, ByTopic, MissingDisk } from './broker.ts'
import type { Change } from './change.ts'
import { STARTING } from './commands/register-broker.ts'
import { MISSING_DISKS_ARE_KEPT, supports } from './features.ts'
import type { Image } from './image.ts'
import { bitOf } from './leadership.ts'
import type { Partition } from './table/partition-table.ts'
import { uncleanElectionAllowed } from './topic-config.ts'

/**
 * Disks that are missing. A storage node that starts on an empty folder may have a new disk, or only lack its volume.
 * So the metadata remembers how to know the old disk, and which partitions wait for it.
 */

/** Most disks that are remembered for one broker. Beyond it the second oldest is forgotten: the oldest has most records. */
const MISSING_MAX = 4

/** What a process tells of its disk when it registers. */
export type DiskProof = {
  readonly previousBrokerEpoch: number | null
  readonly incarnationId: string | null
  readonly resources: Readonly<Record<string, number>>
}

/**
 * True if a process starts without the disk that served last. A disk that names a later epoch is not older than the
 * metadata: the metadata has gone back. Brokers that keep no records have no journal.
 */
export function lacksDisk(image: Image, before: Broker, { previousBrokerEpoch }: DiskProof): boolean {
  if (!supports(image.cluster, MISSING_DISKS_ARE_KEPT)) return false
  return before.resources.journalFrames !== undefined && (previousBrokerEpoch ?? 0) < before.brokerEpoch
}

/** Returns the missing disk with which this process has started; undefined: it has another one. */
export function returningDisk({ missingDisks = [] }: Broker, proof: DiskProof): MissingDisk | undefined {
  const { previousBrokerEpoch, incarnationId, resources } = proof
  if (previousBrokerEpoch === null) return undefined
  const isNamed = (disk: MissingDisk): boolean =>
    disk.brokerEpoch === previousBrokerEpoch ||
    (disk.incarnationId !== null && disk.incarnationId === incarnationId)
  return missingDisks.find(disk => isNamed(disk) && (resources.journalFrames ?? 0) >= disk.journalFrames)
}

/** Describes the disk that a broker has just lost. `left` returns a partition as it is without the broker. */
export function missingDiskOf(
  image: Image,
  before: Broker,
  journalFrames: number,
  left: (partition: Partition) => Partition,
): MissingDisk {
  const { brokerId, brokerEpoch, statusReason, incarnationId } = before
  const copies: [string, readonly [number, number]][] = []
  for (const row of image.rowsWithReplicaOn(brokerId)) {
    const partition = image.partition(row)
    const bit = bitOf(partition.replicas, brokerId)
    if ((partition.isr | (partition.elr & bit)) === bit)
      copies.push([partition.topicId, [partition.id, left(partition).leaderEpoch]])
  }

  return {
    brokerEpoch,
    incarnationId: statusReason === STARTING ? incarnationId : null,
    journalFrames,
    lastCopies: byTopic(copies, ([partition]) => partition),
    givenUp: {},
  }
}

/**
 * Returns the disks that are worth remembering: the one that has just gone, and those that partitions wait for or
 * have given up. `isStillMissing`: the broker was not refilled since an older one went, so that one may return too.
 */
export function remembered(
  image: Image,
  older: readonly MissingDisk[],
  newest: MissingDisk,
  isStillMissing: boolean,
): MissingDisk[] {
  const matters = (disk: MissingDisk): boolean =>
    waitingRows(image, disk).length > 0 || Object.keys(strayLogsOf(image, disk)).length > 0
  const all = [...older.filter(disk => isStillMissing || matters(disk)), newest]
  return all.length > MISSING_MAX ? all.toSpliced(1, 1) : all
}

/** Returns the rows of the partitions that have had no leader since the disk went missing. It still has all their records. */
export function waitingRows(image: Image, { lastCopies }: MissingDisk): number[] {
  return Object.entries(lastCopies).flatMap(([topicId, copies]) => {
    const rows = image.topicById(topicId)?.rows ?? []
    return copies.flatMap(([id, epoch]) =>
      id < rows.length && waits(image.partition(rows[id]!), epoch) ? rows[id]! : [],
    )
  })
}

/** True if the partition waits for a missing disk of this broker. */
export function waitsForDisk({ missingDisks = [] }: Broker, partition: Partition): boolean {
  return missingDisks.some(({ lastCopies }) =>
    lastCopies[partition.topicId]?.some(([id, epoch]) => id === partition.id && waits(partition, epoch)),
  )
}

function waits({ leader, leaderEpoch }: Partition, epochThen: number): boolean {
  return leader === null && leaderEpoch === epochThen
}

/** Returns the partitions that went on without the disk's records, by an operator's word or by an unclean election. */
export function strayLogsOf(image: Image, disk: MissingDisk): ByTopic<number> {
  const strays: [string, number][] = []
  for (const topicId of Object.keys({ ...disk.lastCopies, ...disk.givenUp })) {
    const topic = image.topicById(topicId)
    if (topic === undefined) continue
    for (const id of disk.givenUp[topicId] ?? []) strays.push([topicId, id])
    if (!uncleanElectionAllowed(topic.config)) continue
    for (const [id, epoch] of disk.lastCopies[topicId] ?? [])
      if (!waits(image.partition(topic.rows[id]!), epoch)) strays.push([topicId, id])
  }
  return byTopic(strays, id => id)
}

/** Notes at their brokers that these partitions no longer wait for missing disks. They are as before their unclean election. */
export function disksGivenUp(image: Image, partitions: readonly Partition[]): Change[] {
  const elected = new Map(partitions.map(partition => [`${partition.topicId} ${partition.id}`, partition]))
  const withoutElected = (disk: MissingDisk): MissingDisk => {
    const isElected = ([topicId, [id, epoch]]: [string, readonly [number, number]]): boolean =>
      elected.get(`${topicId} ${id}`)?.leaderEpoch === epoch
    const copies = entriesOf(disk.lastCopies)
    const givenUp = copies.filter(isElected).map(([topicId, [id]]): [string, number] => [topicId, id])
    if (givenUp.length === 0) return disk
    const lastCopies = byTopic(
      copies.filter(copy => !isElected(copy)),
      ([id]) => id,
    )
    return { ...disk, lastCopies, givenUp: byTopic([...entriesOf(disk.givenUp), ...givenUp], id => id) }
  }

  return image.brokers().flatMap((broker): Change[] => {
    const missingDisks = broker.missingDisks?.map(withoutElected) ?? []
    const isSame = missingDisks.every((disk, i) => disk === broker.missingDisks![i])
    return isSame ? [] : [{ kind: 'brokerSet', broker: { ...broker, missingDisks } }]
  })
}

/** Sorts by partition: nodes number their rows differently, but must come to the same state. */
function byTopic<T>(entries: readonly [string, T][], partitionOf: (entry: T) => number): ByTopic<T> {
  const grouped = Array.from(
    Map.groupBy(entries, ([topicId]) => topicId),
    ([topicId, some]) =>
      [topicId, some.map(([, entry]) => entry).sort((a, b) => partitionOf(a) - partitionOf(b))] as const,
  )
  return Object.fromEntries(grouped.sort(([a], [b]) => (a < b ? -1 : 1)))
}

function entriesOf<T>(all: ByTopic<T>): [string, T][] {
  return Object.entries(all).flatMap(([topicId, some]) => some.map((entry): [string, T] => [topicId, entry]))
}
