import type { Topic } from '../../../shared/metadata/topic.ts'
import { contentBytes } from '../../../shared/protocol/kafka/records.ts'
import type { LeaderClient } from '../../kafka-api/leader-client.ts'
import { rangesFrom } from '../../topics/records-from.ts'
import { TopicReader } from '../../topics/topic-reader.ts'
import { deathTimeOf, type Letter, letterIn } from './letter.ts'

/** A second letter follows the first within seconds. So the search goes back only so far in each partition. */
const LETTERS_BACK = 10_000
const BYTES_MAX = 64 * 1024 * 1024

type Position = { readonly timestamp: number; readonly partition: number; readonly offset: number }
export type PlacedLetter = Position & { readonly letter: Letter }

function isBefore(a: Position, b: Position): boolean {
  return (a.timestamp - b.timestamp || a.partition - b.partition || a.offset - b.offset) < 0
}

function deathOf({ topic, death }: Letter): string {
  return `${topic} ${death}`
}

/**
 * Resolves with those of these letters that are not the first of their death. The topic itself tells that, so it holds across
 * redrives and crashes: the first letter was redriven already, or is still to be.
 */
export async function repeatedIn<One extends PlacedLetter>(
  client: LeaderClient,
  queue: string,
  { name: topic, rows }: Topic,
  all: readonly One[],
): Promise<Set<One>> {
  const letters = all.filter(({ letter }) => !Number.isNaN(deathTimeOf(letter)))
  if (letters.length === 0) return new Set()
  const firsts = new Map<string, Position>(letters.map(one => [deathOf(one.letter), one]))
  const note = (letter: Letter | null, { timestamp, partition, offset }: Position): void => {
    if (letter === null) return
    const first = firsts.get(deathOf(letter))
    const position = { timestamp, partition, offset }
    if (first && isBefore(position, first)) firsts.set(deathOf(letter), position)
  }
  for (const one of letters) note(one.letter, one)

  // A death ends with its time, and none of its letters is older.
  const since = Math.min(...letters.map(({ letter }) => deathTimeOf(letter)))
  const until = Math.max(...letters.map(({ timestamp }) => timestamp)) + 1
  const [starts, ends] = await Promise.all(
    [since, until].map(at => rangesFrom(client, topic, [...rows.keys()], { kind: 'time', at })),
  )
  const ranges = starts!.map(({ partition, start }) => {
    const own = letters.findLast(one => one.partition === partition)
    const end = own?.offset ?? ends![partition]!.start
    return { partition, start: Math.min(end, Math.max(start, end - letters.length - LETTERS_BACK)), end }
  })
  let bytes = 0
  for await (const chunk of new TopicReader(client, topic, ranges).read()) {
    for (const record of chunk) note(letterIn(queue, record.headers), record)
    bytes += chunk.reduce((sum, record) => sum + contentBytes(record), 0)
    if (bytes >= BYTES_MAX) break
  }
  return new Set(letters.filter(one => isBefore(firsts.get(deathOf(one.letter))!, one)))
}
