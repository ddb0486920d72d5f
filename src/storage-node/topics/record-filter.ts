import type { ReadLine } from 'dmq-wire/rest/record-schemas'
import { positionText } from '../../shared/base/position-text.ts'
import { type Matches, matcherOf } from '../../shared/where/where.ts'
import { jsonOf, type TopicRecord } from './topic-record.ts'

/** Tells which records a search wants: those that contain a text, and whose value matches comparisons. */
export class RecordFilter {
  readonly #text: string | undefined
  readonly #matches: Matches
  #undecoded: string | undefined

  constructor({ filter, where }: { readonly filter?: string; readonly where?: string }) {
    this.#text = filter
    this.#matches = where === undefined ? () => true : matcherOf(where)
  }

  readonly isWanted = (record: TopicRecord): boolean => {
    // Nobody knows whether a batch that cannot be read has a match, so it is always named.
    if (record.unreadable !== undefined) return true
    const isWanted =
      (this.#text === undefined || hasText(record, this.#text)) &&
      this.#matches(jsonOf(record, 'value') ?? record.value, record.quantities)
    const decoded = record.decoded?.value
    if (!isWanted && decoded !== undefined && 'error' in decoded)
      this.#undecoded ??= `${positionText(record)}: ${decoded.error}`
    return isWanted
  }

  /** Adds to the lines about the progress that the search has passed a value which it could not decode, and which might match. */
  async *withUndecoded(all: AsyncIterable<readonly ReadLine[]>): AsyncGenerator<readonly ReadLine[]> {
    for await (const lines of all) {
      const undecoded = this.#undecoded
      yield undecoded === undefined
        ? lines
        : lines.map(line => ('state' in line ? { ...line, undecoded } : line))
    }
  }
}

function hasText(record: TopicRecord, text: string): boolean {
  const { key, value, headers } = record
  const all = [
    jsonOf(record, 'key') ?? key,
    jsonOf(record, 'value') ?? value,
    ...headers.flatMap(({ name, value }) => [Buffer.from(name), value]),
  ]
  return all.some(bytes => bytes?.includes(text) === true)
}
