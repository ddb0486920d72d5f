import type { LogContent } from '../log/log-content.ts'
import { timeOr } from '../segments/segment-file.ts'
import type { CompactedLog } from './compaction.ts'
import { Compaction } from './compaction.ts'
import type { CompactionRules, DueWork } from './compaction-rules.ts'
import { dirtyBytes, dueWork } from './compaction-rules.ts'

type Tools = Pick<CompactedLog, 'search' | 'replacer' | 'aborted'>

type Content = Pick<
  LogContent,
  | 'start'
  | 'flushedEnd'
  | 'end'
  | 'segments'
  | 'segmentBytes'
  | 'tail'
  | 'compacted'
  | 'producers'
  | 'transactions'
  | 'now'
  | 'changed'
>

/** How far a log is compacted, and which tombstones it may lack. It begins the next {@link Compaction} when that is due. */
export class LogCompaction {
  readonly #log: Content
  readonly #tools: Tools

  constructor(log: Content, tools: Tools) {
    this.#log = log
    this.#tools = tools
  }

  /** The log is compacted up to this offset; 0: it is not. */
  get end(): number {
    return this.#log.compacted.end
  }

  /** {@link CompactedPart.deleteHorizon} */
  get deleteHorizon(): number {
    return this.#log.compacted.deleteHorizon
  }

  /** True if this log may keep records whose tombstones or markers it would never get from a log with this delete horizon. */
  missesDeletions(deleteHorizon: number): boolean {
    return !this.#isBlank && Math.max(this.#log.end, this.#log.compacted.cleanEnd) < deleteHorizon
  }

  /** True if nothing is left that a tombstone or a marker could end. */
  get #isBlank(): boolean {
    return this.#log.start === this.#log.end && this.#log.transactions.open.size === 0
  }

  /** Called before batches of a leader with this delete horizon are replicated. */
  copiesFrom(deleteHorizon: number): void {
    this.#log.compacted.copiesFrom(this.#log.end, deleteHorizon, this.#isBlank)
  }

  /**
   * Takes over the delete horizon of a replica from which records have come. Beyond its clean end this log has got the
   * tombstones themselves. It must not claim a horizon there: a new copy of it would count as clean that far.
   */
  inheritDeleteHorizon(deleteHorizon: number): void {
    const log = this.#log
    const offset = Math.min(deleteHorizon, log.compacted.cleanEnd, log.end)
    if (offset <= this.deleteHorizon) return
    log.compacted.raiseDeleteHorizon(offset)
    log.changed()
  }

  /** Bytes in closed segments that were never compacted, about. */
  get dirtyBytes(): number {
    return dirtyBytes(this.#log.segments.closed(this.#log.flushedEnd), this.#log.compacted.end)
  }

  /** The time of the oldest record that is in no closed segment, in epoch milliseconds; null: there is none. */
  get openSince(): number | null {
    const { oldest } = this.#log.tail
    return this.#log.segments.growingSince ?? (oldest === undefined ? null : timeOr(oldest, this.#log.now()))
  }

  /** {@link dueWork} */
  due(rules: CompactionRules): DueWork | null {
    return dueWork(this.#log.segments.closed(this.#log.flushedEnd), this.#log.compacted, rules)
  }

  /** {@link Compaction.run}, if that is due. `replaced`: {@link CompactedLog.replaced}. */
  async run(rules: CompactionRules, replaced: CompactedLog['replaced']): Promise<boolean> {
    const log = this.#log
    const work = this.due(rules)
    if (work === null) return false
    const { segments, producers, compacted, segmentBytes } = log
    const reached: CompactedLog['reached'] = (end, tombstones) => {
      log.compacted.reached(end, tombstones, log.now())
      log.transactions.forgetBefore(end)
      log.tail.forgetFlushed(end)
      log.changed()
    }
    const parts = { ...this.#tools, segments, producers, compacted, segmentBytes, reached, replaced }
    return new Compaction(parts, rules, work).run()
  }
}
