import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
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
  readonly #last = new WeakMap<HostedPartition, Ends>()

  constructor(records: RecordInvariants) {
    this.#records = records
  }

  check(hosted: HostedPartition): void {
    if (hosted.isTruncating) return
    const { start, highWatermark, durableEnd, end } = hosted
    const now = { log: hosted.hasLog ? hosted.log.number : 0, start, highWatermark, durableEnd }
    const before = this.#last.get(hosted)
    this.#last.set(hosted, now)

    const isInOrder =
      start <= highWatermark && highWatermark <= Math.max(start, durableEnd) && durableEnd <= end
    if (!isInOrder) wrong('P3', hosted, `has ${JSON.stringify({ ...now, end })}`)
    if (before?.log === now.log && goesBack(before, now))
      wrong('P3', hosted, `goes back from ${JSON.stringify(before)} to ${JSON.stringify(now)}`)
    this.#checkShown(hosted)
  }

  /** Checks that a leader which answers consumers shows all that earlier leaders have shown (KIP-207). */
  #checkShown(hosted: HostedPartition): void {
    const { isLeader, knowsCommitted, epoch, highWatermark } = hosted.replica
    const next = this.#records.lastKnownOf(keyOf(hosted))[highWatermark]
    if (
      isLeader &&
      knowsCommitted &&
      next !== undefined &&
      next.by < epoch &&
      !this.#records.excusesLog('P4', keyOf(hosted))
    )
      wrong(
        'P4',
        hosted,
        `shows ${highWatermark} records in epoch ${epoch}, and epoch ${next.by} has shown more`,
      )
  }
}

function goesBack(before: Ends, now: Ends): boolean {
  return (
    now.start < before.start || now.highWatermark < before.highWatermark || now.durableEnd < before.durableEnd
  )
}

function wrong(invariant: string, hosted: HostedPartition, text: string): never {
  return violated(invariant, `the replica of ${keyOf(hosted)} on broker ${hosted.replica.brokerId} ${text}`)
}
