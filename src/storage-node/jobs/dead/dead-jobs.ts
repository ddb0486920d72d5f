import { BoundedMap } from '../../../shared/base/bounded-map.ts'
import { lowerBound } from '../../../shared/base/lower-bound.ts'
import { redriveGroupOf } from '../../../shared/metadata/share-config.ts'
import type { ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { LetterList } from '../../../shared/protocol/rest/letter-schemas.ts'
import { shownRecord } from '../../delivery/shares/shown-record.ts'
import { placeIn } from '../../queues/sorted-offsets.ts'
import { rangesFrom } from '../../topics/records-from.ts'
import type { TopicRecord } from '../../topics/topic-record.ts'
import { NewestRecords, type SearchBudget } from '../newest-records.ts'
import type { RecordAccess } from '../record-access.ts'
import { type Letter, type LetterTest, letterIn, letterView } from './letter.ts'

/** The clocks of the nodes that wrote a job and its dead letter may differ. */
export const SKEW_MS = 600_000
const PAGE_BUDGET: SearchBudget = { bytes: 64 * 1024 * 1024, ms: 5_000 }
/** A second dead letter follows the first within seconds, so only the last deaths are compared. */
const DEATHS_COMPARED = 20_000

export type Unfinished = ResponseIn<typeof messages.listUnfinished>[number]

export type DeadSearch = {
  readonly queue: string
  readonly letterTopic: string
  readonly isWanted: LetterTest
  /** Offsets by partition, as `0:17,1:5`. Left out: the ends. */
  readonly before?: string | undefined
}

/** Resolves with a search through the dead letters of a queue that are neither redriven nor dropped. It changes nothing. */
export async function searchDead(
  { client, jobs: { queues } }: RecordAccess,
  { queue, letterTopic, isWanted, before = '' }: DeadSearch,
  budget = PAGE_BUDGET,
): Promise<NewestRecords> {
  const states = await queues.unfinished(redriveGroupOf(queue), letterTopic)
  const ends = new Map(before.split(',').map(pair => pair.split(':').map(Number) as [number, number]))
  const whole = await rangesFrom(client, letterTopic, [...states.keys()], { kind: 'earliest' })
  const ranges = whole.map(({ partition, start, end }) => {
    const { next, ranges } = states[partition]!
    return {
      partition,
      start: Math.max(start, ranges[0]?.[0] ?? next),
      end: Math.min(end, ends.get(partition) ?? end),
    }
  })
  const isMeant = (record: TopicRecord): boolean => {
    const letter = isUnfinished(states[record.partition]!, record.offset)
      ? letterIn(queue, record.headers)
      : null
    return letter !== null && isWanted(letter, record)
  }
  return new NewestRecords(client, letterTopic, ranges, isMeant, budget)
}

export function isUnfinished({ next, removed, ranges }: Unfinished, offset: number): boolean {
  if (offset >= next) return removed[placeIn(removed, offset)] !== offset
  return isInRanges(ranges, offset)
}

export function isInRanges(ranges: Unfinished['ranges'], offset: number): boolean {
  const range = ranges[lowerBound(ranges.length, i => ranges[i]![1] <= offset)]
  return range !== undefined && range[0] <= offset
}

/** Yields one dead letter for each death, though a crash may have written two. */
export async function* deathsIn(queue: string, search: NewestRecords): AsyncGenerator<[Letter, TopicRecord]> {
  const seen = new BoundedMap<string, true>(DEATHS_COMPARED)
  for await (const record of search.read()) {
    const letter = letterIn(queue, record.headers)!
    const death = letter.death === null ? null : `${letter.topic} ${letter.death}`
    if (death !== null && seen.has(death)) continue
    if (death !== null) seen.set(death, true)
    yield [letter, record]
  }
}

export async function listDead(records: RecordAccess, asked: DeadSearch, limit: number): Promise<LetterList> {
  const search = await searchDead(records, asked)
  const letters: LetterList['letters'] = []
  for await (const [, record] of deathsIn(asked.queue, search)) {
    letters.push(letterView(asked.queue, { ...record, record: shownRecord(record) })!)
    if (letters.length === limit) break
  }
  return { letters, hasMore: search.next !== null, next: search.next }
}
