import type { TopicRecord } from '../../../src/storage-node/topics/topic-record.ts'
import type { ClientCoverage } from '../clients/counters.ts'
import { violated } from './violation.ts'

/** Checks that a consumer of committed records gets every record once, and nothing of an aborted transaction. */
export class OutputInvariants {
  readonly #coverage: ClientCoverage
  /** Place of each record, by its value. */
  readonly #seen = new Map<string, string>()
  readonly #aborted = new Set<number>()
  #attempts = 0

  constructor(coverage: ClientCoverage) {
    this.#coverage = coverage
  }

  /** Returns the key of the records that a transaction writes. */
  begins(): number {
    return ++this.#attempts
  }

  aborted(attempt: number): void {
    this.#aborted.add(attempt)
    this.#coverage.add('transactionsAborted')
  }

  fenced(): void {
    this.#coverage.add('producersFenced')
  }

  /** Checks a record that a consumer has read with `read_committed`. */
  read({ key, value, partition, offset }: TopicRecord): void {
    const place = `record ${offset} of partition ${partition}`
    if (this.#aborted.has(Number(key)))
      violated('G4', `${place} is shown, though its transaction ${key} was aborted`)
    const before = this.#seen.get(String(value))
    if (before !== undefined) violated('G3', `${value} is written twice: as ${before} and as ${place}`)
    this.#seen.set(String(value), place)
    this.#coverage.add('recordsCopied')
  }

  has(value: string): boolean {
    return this.#seen.has(value)
  }
}
