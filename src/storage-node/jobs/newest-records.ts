import { nextTurn } from '../../shared/io/in-steps.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import { NewestFirst } from '../topics/newest-first.ts'
import type { Range } from '../topics/records-from.ts'
import { TopicReader } from '../topics/topic-reader.ts'
import type { TopicRecord } from '../topics/topic-record.ts'

export type SearchBudget = { readonly bytes: number; readonly ms: number }

const RECORDS_PER_TURN = 2_000

/** The wanted records of a topic, the newest first, as far as a budget goes. Jobs have no index, so this is how they are found. */
export class NewestRecords {
  readonly #client: LeaderClient
  readonly #reader: NewestFirst
  readonly #budget: SearchBudget

  constructor(
    client: LeaderClient,
    topic: string,
    ranges: readonly Range[],
    isWanted: (record: TopicRecord) => boolean,
    budget: SearchBudget,
  ) {
    this.#client = client
    this.#budget = budget
    const readerOf = (some: readonly Range[]): TopicReader => new TopicReader(client, topic, some)
    this.#reader = new NewestFirst(ranges, 100, { readerOf, isWanted })
  }

  /** `notBefore` returns the time of the oldest record that is still wanted. */
  async *read(notBefore: () => number = () => 0): AsyncGenerator<TopicRecord> {
    const reader = this.#reader
    const { clock } = this.#client.broker
    const end = clock.monotonic() + this.#budget.ms
    for (let count = 1; !reader.isOver; count++) {
      const record = reader.take()
      if (count % RECORDS_PER_TURN === 0) await nextTurn(clock)
      if (record !== null) yield record
      else if ((reader.backTo ?? Number.POSITIVE_INFINITY) < notBefore()) return
      else if (reader.read > 0 && (reader.bytes >= this.#budget.bytes || clock.monotonic() >= end)) return
      else for await (const _ of reader.stepBack()) await nextTurn(clock)
    }
  }

  /** Where another search goes on. Null: all is read. */
  get next(): string | null {
    return this.#reader.isOver ? null : this.place
  }

  /** By partition, the offset before which nothing was yielded yet. */
  get place(): string {
    return Array.from(this.#reader.next, ([partition, offset]) => `${partition}:${offset}`).join(',')
  }

  /** Older records were not looked at. Null: all were. */
  get backTo(): number | null {
    return this.#reader.isOver ? null : this.#reader.backTo
  }
}
