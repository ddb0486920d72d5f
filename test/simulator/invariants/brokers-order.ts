import type { StoredRecord } from '../brokers/stored-log.ts'
import { violated } from './violation.ts'

/** Checks that the requests of a connection take effect in the order sent. Values grow with each request. */
export class OrderInvariants {
  readonly #connections = new Map<string, object>()
  /** The value that was appended last, for each connection. */
  readonly #last = new WeakMap<object, number>()
  readonly #epochs = new Map<number, number>()

  /** Notes a request of a producer without idempotence, by its partition and the value of its first record. Any other log may have that value too. */
  sent(key: string, value: number, connection: object): void {
    this.#connections.set(`${key} ${value}`, connection)
  }

  /** Checks the first record of a batch that a leader takes. */
  appends(key: string, record: StoredRecord): void {
    const connection =
      record.numbered === undefined ? this.#connections.get(`${key} ${record.value}`) : undefined
    if (connection === undefined) return

    const value = Number(record.value)
    const last = this.#last.get(connection) ?? 0
    if (value <= last)
      violated('P21', `${value} is stored after ${last}, and was sent before it on one connection`)
    this.#last.set(connection, value)
    this.#epochs.set(value, record.epoch)
  }

  /** Returns the epoch of the leader that has taken this value. */
  epochOf(value: number): number {
    return this.#epochs.get(value) ?? violated('B1', `${value} is acknowledged, and no leader has taken it`)
  }

  /** Checks the end of a log, as it was told to a request right behind an acknowledged record. */
  readBehind(offset: number, end: number): void {
    if (end <= offset)
      violated('P21', `record ${offset} is acknowledged, and the next request finds the end at ${end}`)
  }
}
