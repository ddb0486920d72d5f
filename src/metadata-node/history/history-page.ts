import { DmqError } from 'dmq-wire/base/errors'
import type { Image } from '../../shared/metadata/image.ts'
import { bitOf } from '../../shared/metadata/replication.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'
import type { HistoryEntry, PartitionChange } from './entry.ts'
import type { History } from './history.ts'
import { changeText, elrOf, isrOf } from './sentence.ts'

/** `from` and `to` are versions, both included. `after` is the version that the page before ended with. */
export type HistoryFilter = {
  readonly topic?: string
  readonly broker?: number
  readonly from?: number
  readonly to?: number
  readonly after?: number
  readonly limit: number
  /** For a reader that may know only of some topics. It is told of nothing else. */
  readonly mayKnow?: ((topic: string) => boolean) | undefined
  /** Takes from an entry what the reader may not see. */
  readonly redact?: (entry: HistoryEntry) => HistoryEntry
}

export type PartitionChangeView = {
  readonly topic: string
  readonly partition: number
  readonly text: string
  readonly before: StateView
  readonly after: StateView
}
type StateView = ReturnType<typeof stateView>

export type HistoryEntryView = Omit<HistoryEntry, 'statuses' | 'partitions'> & {
  /** Partitions that the filter asks for; the first few if it asks for none. */
  readonly partitions: readonly PartitionChangeView[]
  /**
   * True if `partitions` lacks none of the changes that were asked for. Long lists are cut, in the history and on the
   * page.
   */
  readonly complete: boolean
  readonly statuses?: HistoryEntry['statuses']
}

export type HistoryPage = {
  /** Version after which this node knows everything. */
  readonly knownAfter: number
  readonly entries: readonly HistoryEntryView[]
  /** Pass as `after` for the next page. */
  readonly next?: number
}

const NAMES_SHOWN = 20
const PARTITIONS_SHOWN = 10
const PARTITIONS_SHOWN_FILTERED = 100

/**
 * Returns the changes, oldest first. Without `from` and `after` these are the newest. Throws VERSION_COMPACTED if the
 * beginning is not known any more, so that nobody takes a part for the whole.
 */
export function historyPage(history: History, image: Image, filter: HistoryFilter): HistoryPage {
  const { from, after, to = Number.POSITIVE_INFINITY, limit } = filter
  const since = Math.max(after ?? 0, (from ?? 1) - 1)
  const open = from === undefined && after === undefined
  if (!open) assertKnownAfter(history, since)

  const known = open ? history.entries : history.entries.slice(history.positionAfter(since))
  const { mayKnow } = filter
  const shown = mayKnow === undefined ? known : known.flatMap(entry => narrowed(entry, mayKnow))
  const matching = shown.filter(entry => entry.version <= to && matches(entry, image, filter))
  const entries = open ? matching.slice(-limit) : matching.slice(0, limit)
  const more = !open && entries.length < matching.length

  return {
    knownAfter: history.from,
    entries: entries.map(entry => entryView(filter.redact?.(entry) ?? entry, filter)),
    ...(more ? { next: entries.at(-1)!.version } : {}),
  }
}

function narrowed(entry: HistoryEntry, mayKnow: (topic: string) => boolean): HistoryEntry[] {
  const topics = entry.topics.filter(mayKnow)
  if (topics.length === 0) return []
  if (topics.length === entry.topicCount) return [entry]
  const partitions = entry.partitions.filter(({ topic }) => topics.includes(topic))
  const text = `partitions of ${topics.slice(0, NAMES_SHOWN).join(', ')} have changed`
  return [
    { ...entry, text, topics, topicCount: topics.length, partitions, partitionCount: partitions.length },
  ]
}

/** Throws VERSION_COMPACTED unless all that came after this version is known. */
export function assertKnownAfter({ from: knownAfter }: History, version: number): void {
  if (version >= knownAfter) return
  throw new DmqError(
    'VERSION_COMPACTED',
    `the history from version ${version + 1} on was asked for; this node knows what came after version ${knownAfter}. ` +
      `Ask from ${knownAfter + 1} on, or another metadata node.`,
    { knownAfter },
  )
}

function matches(entry: HistoryEntry, image: Image, { topic, broker }: HistoryFilter): boolean {
  if (broker !== undefined && !touchesBroker(entry, broker)) return false
  return topic === undefined || entry.topics.includes(topic) || mayTouch(entry, image, topic)
}

function touchesBroker({ brokers, partitions }: HistoryEntry, brokerId: number): boolean {
  return brokers.includes(brokerId) || partitions.some(change => isAbout(change, brokerId))
}

/** Returns whether the change gives the broker another role: leader, in sync, eligible, or holder of a replica. */
function isAbout({ before, after }: PartitionChange, brokerId: number): boolean {
  return roleOf(before, brokerId) !== roleOf(after, brokerId)
}

function roleOf({ replicas, isr, elr, leader }: Partition, brokerId: number): string {
  const bit = bitOf(replicas, brokerId)
  return `${bit !== 0} ${(isr & bit) !== 0} ${(elr & bit) !== 0} ${leader === brokerId}`
}

/**
 * Guesses whether an entry whose list of topics was cut is also about this topic. The topic must have existed then. One of
 * its partitions must have changed then or later, and have a replica on a broker that the entry names.
 */
function mayTouch({ topics, topicCount, brokers, time }: HistoryEntry, image: Image, name: string): boolean {
  if (topics.length === topicCount) return false
  const topic = image.topic(name)
  if (topic === undefined || topic.createdAt > time) return false
  return image
    .partitionsOf(topic)
    .some(partition => partition.modifiedAt >= time && brokers.some(id => partition.replicas.includes(id)))
}

function entryView(entry: HistoryEntry, { topic, broker }: HistoryFilter): HistoryEntryView {
  const { statuses, partitions, topics, brokers, ...told } = entry
  const filtered = topic !== undefined || broker !== undefined
  const asked = partitions.filter(
    change =>
      (topic === undefined || change.topic === topic) && (broker === undefined || isAbout(change, broker)),
  )
  const shown = asked.slice(0, filtered ? PARTITIONS_SHOWN_FILTERED : PARTITIONS_SHOWN)

  return {
    ...told,
    topics: topics.slice(0, NAMES_SHOWN),
    brokers: brokers.slice(0, NAMES_SHOWN),
    ...(statuses.length === 0 ? {} : { statuses }),
    partitions: shown.map(changeView),
    complete: shown.length === asked.length && partitions.length === entry.partitionCount,
  }
}

function changeView(change: PartitionChange): PartitionChangeView {
  const { topic, before, after } = change
  return {
    topic,
    partition: before.id,
    text: changeText(change),
    before: stateView(before),
    after: stateView(after),
  }
}

export function stateView(partition: Partition) {
  const { leader, leaderEpoch, partitionEpoch, replicas } = partition
  return {
    leader,
    leaderEpoch,
    partitionEpoch,
    replicas: [...replicas],
    isr: isrOf(partition),
    elr: elrOf(partition),
  }
}
