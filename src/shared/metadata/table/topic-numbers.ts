import { assert } from '../../base/assert.ts'
import { type ClusterSettings, minIsrSetting } from '../min-isr.ts'
import { RowHasher } from '../state-hash.ts'
import { uncleanElectionAllowed } from '../topic-config.ts'

/** Columns by topic number. They grow as needed. */
export type TopicColumns = {
  /** Unfinished hash of a row, with the id of its topic in it: two lanes. */
  readonly low: Int32Array
  readonly high: Int32Array
  /** See `MinIsrSetting`. */
  readonly minIsr: Int32Array
  /** 1: unclean elections are allowed. */
  readonly unclean: Uint8Array
}

/**
 * Small numbers for the topics of a partition table. A row holds four bytes in place of a topic id. Facts that hold for all
 * rows of a topic are read from arrays. Numbers are valid in this table alone. A number is given out again when the last row
 * of its topic is gone.
 */
export class TopicNumbers {
  readonly #ids: string[] = []
  readonly #rows: number[] = []
  readonly #numbers = new Map<string, number>()
  readonly #free: number[] = []
  #columns = emptyColumns(16)

  get columns(): TopicColumns {
    return this.#columns
  }

  /** One more than the largest number. */
  get end(): number {
    return this.#ids.length
  }

  /** Returns the number of a topic, which gets `rows` more rows. */
  intern(id: string, rows = 1): number {
    let number = this.#numbers.get(id)
    if (number === undefined) {
      number = this.#free.pop() ?? this.#ids.length
      this.#begin(number, id)
    }
    this.#rows[number]! += rows
    return number
  }

  #begin(number: number, id: string): void {
    this.#ids[number] = id
    this.#rows[number] = 0
    this.#numbers.set(id, number)
    if (number >= this.#columns.low.length) this.#columns = grown(this.#columns)
    const { low, high } = new RowHasher().text(id).state()
    this.#columns.low[number] = low
    this.#columns.high[number] = high
    this.#columns.minIsr[number] = 1
    this.#columns.unclean[number] = 0
  }

  /** Notes that one row of the topic is gone. */
  release(number: number): void {
    assert(this.#rows[number]! > 0, 'only topics with rows lose one')
    this.#rows[number]! -= 1
    if (this.#rows[number] !== 0) return
    this.#numbers.delete(this.#ids[number]!)
    this.#ids[number] = ''
    this.#free.push(number)
  }

  /** Takes the rules for a topic's rows from its config, and from those of all brokers. */
  setRules(number: number, config: Readonly<Record<string, string>>, cluster: ClusterSettings): void {
    this.#columns.minIsr[number] = minIsrSetting(config, cluster)
    this.#columns.unclean[number] = uncleanElectionAllowed(config) ? 1 : 0
  }

  /** Returns undefined for a topic without rows. */
  numberOf(id: string): number | undefined {
    return this.#numbers.get(id)
  }

  /** Returns the id of a topic. Empty: the number is free. */
  id(number: number): string {
    return this.#ids[number] ?? ''
  }

  /** Restores captured ids. They suffice to read rows. */
  static of(ids: readonly string[]): TopicNumbers {
    const topics = new TopicNumbers()
    for (const id of ids) topics.#ids.push(id)
    return topics
  }

  /** Returns all ids, by number. */
  capture(): readonly string[] {
    return [...this.#ids]
  }
}

function emptyColumns(length: number): TopicColumns {
  return {
    low: new Int32Array(length),
    high: new Int32Array(length),
    minIsr: new Int32Array(length),
    unclean: new Uint8Array(length),
  }
}

function grown(columns: TopicColumns): TopicColumns {
  const larger = emptyColumns(2 * columns.low.length)
  larger.low.set(columns.low)
  larger.high.set(columns.high)
  larger.minIsr.set(columns.minIsr)
  larger.unclean.set(columns.unclean)
  return larger
}
