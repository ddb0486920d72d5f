import { headerOf, lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { Placed } from '../journal/placed-batches.ts'
import type { EpochStart } from '../leader-epochs.ts'
import { learnBatch } from '../producers/learn-batch.ts'
import type { TieredEnd } from '../tiered-end.ts'
import type { LogContent } from './log-content.ts'
import type { LogTruncator } from './log-truncator.ts'

/** Stands for all journal files that were there at the start. */
const OLD_PART = 0

type Truncator = Pick<LogTruncator, 'startAt' | 'resume'>

/** Brings a log from its checkpoint to the state that the journal tells, after a start. */
export class LogRecovery {
  readonly #log: LogContent
  readonly #truncator: Truncator

  constructor(log: LogContent, truncator: Truncator) {
    this.#log = log
    this.#truncator = truncator
  }

  /** Takes a batch from the journal. Returns how many bytes are to be flushed. */
  takeBatch(batch: Buffer): number {
    if (!this.#takeHeader(batch)) return 0
    this.#log.tail.add(batch, OLD_PART, this.#log.now())
    return batch.length
  }

  /** Takes batches that went past the journal. All before them are in segments, too. Returns the bytes of those that were waiting for that. */
  takePlaced({ segments, headers }: Placed): number {
    const log = this.#log
    if (lastOffsetOf(headers.at(-1)!) < log.flushedEnd) return 0
    log.segments.recover(segments, log.flushedEnd)
    for (const header of headers) this.#takeHeader(header)
    log.flushedEnd = log.end
    log.segments.dropBefore(log.start, log.flushedEnd)
    return log.tail.truncate(0)
  }

  /** False: the log has the batch already. */
  #takeHeader(batch: Buffer): boolean {
    const log = this.#log
    const header = headerOf(batch)
    const offset = header.baseOffset
    if (offset < log.end && !log.continues(batch)) return false
    this.takeEnd(offset)
    log.end = header.lastOffset + 1
    log.durableEnd = log.end
    // The entry that began the epoch may have been in a damaged frame.
    this.takeEpoch({ epoch: header.leaderEpoch, start: offset })
    if (offset >= log.learnedEnd) learnBatch(log, batch, header, log.now())
    return true
  }

  /** Takes the end that the log had according to the journal. Returns whether records before it were not found: they are lost. */
  takeEnd(end: number): boolean {
    const log = this.#log
    if (end <= log.end) return false
    log.gaps.add({ from: log.end, to: end })
    if (end > log.learnedEnd) log.transactions.passHole(Math.max(log.end, log.learnedEnd))
    log.end = end
    log.durableEnd = end
    if (log.tail.isEmpty) log.flushedEnd = end
    return true
  }

  takeEpoch(start: EpochStart): void {
    this.#log.epochs.begin(start)
  }

  /** Forgets what the checkpoint says of batches that never became durable, or were lost with a damaged end: other batches take their place. */
  forgetLost(): void {
    const log = this.#log
    log.committed = Math.min(log.committed, log.end)
    log.producers.truncate(log.end)
    log.transactions.truncate(log.end)
    log.epochs.truncateBehind(log.end)
    log.compacted.endsAt(log.end)
  }

  /** Takes the log start offset, which is durable: the journal has it. */
  takeStart(offset: number): void {
    this.#truncator.startAt(offset)
    this.#log.durableStart = this.#log.logStart
  }

  takeTieredEnd(tieredEnd: TieredEnd): void {
    this.#truncator.resume(tieredEnd)
    this.#log.durableStart = this.#log.logStart
  }

  /** Lets later batches begin a new file. The log may have lost records, so its last segment may have lost data as well. */
  sealSegments(): void {
    this.#log.segments.truncate(this.#log.flushedEnd)
  }
}
