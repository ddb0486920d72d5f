import type { HeldPartition } from '../../../src/storage-node/broker/held-partition.ts'
import { keyOf } from './brokers-names.ts'
import type { RecordInvariants } from './brokers-records.ts'
import { violated } from './violation.ts'

/** `log`: the number of the log, which changes with each cut. */
type Ends = {
  readonly log: number
  readonly start: number
  readonly highWatermark: number
  readonly durableEnd: number
}

/** Checks the start, the high watermark and the ends of each replica, whenever it changes. */
export class EndInvariants {
  readonly #records: RecordInvariants
  readonly #last = new WeakMap<HeldPartition, Ends>()

  constructor(records: RecordInvariants) {
    this.#records = records
  }

  check(held: HeldPartition): void {
    if (held.isTruncating) return
    const { start, highWatermark, durableEnd, end } = held
    const now = { log: held.hasLog ? held.log.number : 0, start, highWatermark, durableEnd }
    const before = this.#last.get(held)
    this.#last.set(held, now)

    const isInOrder =
      start <= highWatermark && highWatermark <= Math.max(start, durableEnd) && durableEnd <= end
    if (!isInOrder) wrong('P3', held, `has ${JSON.stringify({ ...now, end })}`)
    if (before?.log === now.log && goesBack(before, now))
      wrong('P3', held, `goes back from ${JSON.stringify(before)} to ${JSON.stringify(now)}`)
    this.#checkShown(held)
  }

  /** Checks that a leader which answers consumers shows all that earlier leaders have shown (KIP-207). */
  #checkShown(held: HeldPartition): void {
    const { isLeader, knowsCommitted, epoch, highWatermark } = held.replica
    const next = this.#records.lastKnownOf(keyOf(held))[highWatermark]
    if (
      isLeader &&
      knowsCommitted &&
      next !== undefined &&
      next.by < epoch &&
      !this.#records.excusesLog('P4', keyOf(held))
    )
      wrong(
        'P4',
        held,
        `shows ${highWatermark} records in epoch ${epoch}, and epoch ${next.by} has shown more`,
      )
  }
}

function goesBack(before: Ends, now: Ends): boolean {
  return (
    now.start < before.start || now.highWatermark < before.highWatermark || now.durableEnd < before.durableEnd
  )
}

function wrong(invariant: string, held: HeldPartition, text: string): never {
  return violated(invariant, `the replica of ${keyOf(held)} on broker ${held.replica.brokerId} ${text}`)
}
