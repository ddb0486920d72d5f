// Queues may share a dead-letter queue. The lag of a queue's redrives then has the dead letters of the others too.

import { BoundedMap } from '../../../shared/base/bounded-map.ts'
import { nullIfRefused } from '../../../shared/base/errors.ts'
import { Semaphore } from '../../../shared/base/semaphore.ts'
import { letterPrefixOf } from '../../../shared/metadata/dead-letter-topic.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { redriveGroupOf, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { placeIn } from '../../queues/sorted-offsets.ts'
import { type Range, rangesFrom } from '../../topics/records-from.ts'
import { TopicReader } from '../../topics/topic-reader.ts'
import type { RecordAccess } from '../record-access.ts'
import type { Unfinished } from './dead-jobs.ts'
import { letterIn } from './letter.ts'

/** One count reads for so long. The next one goes on from there. */
const READ_MS = 2_000
const QUEUES_KEPT = 1_000

/** The offsets of a queue's dead letters in one partition, among those from `start` up to `end`. */
type Read = { start: number; end: number; offsets: number[] }
type Known = { readonly turns: Semaphore; readonly partitions: Read[] }

/** By node. Each dead letter is read once for each queue. */
const KNOWN = new WeakMap<object, BoundedMap<string, Known>>()
const USERS = new WeakMap<object, ReadonlyMap<string | null, readonly string[]>>()

/** True if the topic may have dead letters of other queues. One that is not named after its queue may have had others before. */
export function isShared(image: Image, queue: string, letterTopic: string): boolean {
  const { cluster } = image
  if (letterTopic !== `${letterPrefixOf(image)}${queue}`) return true
  if (!USERS.has(cluster)) {
    const groups = (cluster.ownConfigs ?? []).filter(({ kind }) => kind === 'group').map(({ name }) => name)
    USERS.set(
      cluster,
      Map.groupBy(groups, name => shareRulesOf(cluster, name).letterTopic),
    )
  }
  return (
    USERS.get(cluster)!
      .get(letterTopic)
      ?.some(name => name !== queue) ?? false
  )
}

/** Counts the dead letters of a queue before these offsets that are neither redriven nor dropped. Null: it is not known yet. */
export async function countOwnLetters(
  access: RecordAccess,
  queue: string,
  letterTopic: string,
  ends: readonly number[],
): Promise<number | null> {
  const known = knownOf(access, `${access.broker.clusterView.image.topic(letterTopic)?.id} ${queue}`)
  const stopAt = access.broker.clock.monotonic() + READ_MS
  const counting = known.turns.run(async () => {
    const states = await access.jobs.queues.unfinished(redriveGroupOf(queue), letterTopic)
    let count = 0
    for (const { partition, start, end } of await rangesFrom(access.client, letterTopic, [...ends.keys()], {
      kind: 'earliest',
    })) {
      const state = states[partition]!
      const first = Math.min(end, Math.max(start, state.ranges[0]?.[0] ?? state.next))
      const read = keptOf(known.partitions[partition], first, end)
      known.partitions[partition] = read
      const range = { partition, start: read.end, end: Math.max(read.end, ends[partition]!) }
      for await (const chunk of new TopicReader(access.client, letterTopic, [range]).read()) {
        for (const { offset, headers } of chunk)
          if (letterIn(queue, headers) !== null) read.offsets.push(offset)
        read.end = (chunk.at(-1)?.offset ?? read.end - 1) + 1
        if (read.end < range.end && access.broker.clock.monotonic() >= stopAt) return null
      }
      read.end = range.end
      count += countUnfinished(read.offsets, state, ends[partition]!)
    }
    return count
  })
  // The other counts of a queue must not depend on a read of its dead letters.
  return counting.catch(nullIfRefused)
}

/** Counts the records in these ranges that are no dead letters of a queue. */
export async function countOthersIn(
  { client }: RecordAccess,
  queue: string,
  letterTopic: string,
  ranges: readonly Range[],
): Promise<number> {
  let count = 0
  const filled = ranges.filter(({ start, end }) => start < end)
  for await (const chunk of new TopicReader(client, letterTopic, filled).read())
    count += chunk.filter(({ headers }) => letterIn(queue, headers) === null).length
  return count
}

function knownOf({ jobs }: RecordAccess, name: string): Known {
  const all = KNOWN.get(jobs) ?? new BoundedMap<string, Known>(QUEUES_KEPT)
  KNOWN.set(jobs, all)
  if (!all.has(name)) all.set(name, { turns: new Semaphore(1), partitions: [] })
  return all.get(name)!
}

/** Returns what still holds for a log with these bounds. A reset may have moved its group back, and an unclean election may have cut it. */
function keptOf(read: Read | undefined, start: number, end: number): Read {
  if (read === undefined || start < read.start || start > read.end || end < read.end)
    return { start, end: start, offsets: [] }
  read.offsets.splice(0, placeIn(read.offsets, start))
  read.start = start
  return read
}

function countUnfinished(
  offsets: readonly number[],
  { next, removed, ranges }: Unfinished,
  end: number,
): number {
  const between = (first: number, behind: number): number =>
    Math.max(0, placeIn(offsets, Math.min(behind, end)) - placeIn(offsets, first))
  const met = ranges.reduce((sum, [first, behind]) => sum + between(first, behind), 0)
  return met + between(next, end) - removed.reduce((sum, offset) => sum + between(offset, offset + 1), 0)
}
