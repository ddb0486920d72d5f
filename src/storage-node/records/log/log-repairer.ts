import type { Gap } from '../gaps.ts'
import type { AbortedIndex } from '../producers/aborted-index.ts'
import { type RelearnedLog, Relearning } from '../producers/relearning.ts'
import type { TransactionInDoubt } from '../producers/transactions.ts'
import { isAligned } from '../segments/segment-list.ts'
import type { SegmentReplacer } from '../segments/segment-replacer.ts'
import type { LogContent } from './log-content.ts'

/** What the batches of a repair are, compared with those that they replace. */
export type RepairKind = {
  /** True: they are the batches that this log had, so it knows what they tell, except inside gaps. */
  readonly isSame?: boolean
  /** The transaction whose records they have with an outcome. */
  readonly resolves?: TransactionInDoubt
}

type Content = Pick<
  LogContent,
  | 'start'
  | 'segments'
  | 'closedRanges'
  | 'tail'
  | 'gaps'
  | 'compacted'
  | 'transactions'
  | 'limits'
  | 'now'
  | 'changed'
>

/** Replaces damaged segments of a log, and derives its producers and transactions again from what it has then. */
export class LogRepairer {
  readonly #log: Content
  readonly #source: RelearnedLog
  readonly #replacer: Pick<SegmentReplacer, 'replace'>
  readonly #aborted: Pick<AbortedIndex, 'recall' | 'unpin'>

  constructor(
    log: Content,
    source: RelearnedLog,
    replacer: Pick<SegmentReplacer, 'replace'>,
    aborted: Pick<AbortedIndex, 'recall' | 'unpin'>,
  ) {
    this.#log = log
    this.#source = source
    this.#replacer = replacer
    this.#aborted = aborted
  }

  /** Replaces all segments in this range by these batches. Resolves with whether it did. */
  async repair(
    range: Gap,
    batches: AsyncIterable<Buffer>,
    { isSame, resolves }: RepairKind,
  ): Promise<boolean> {
    const log = this.#log
    if (!isAligned(range, log.closedRanges)) return false
    const isKnown = isSame === true && log.gaps.inside(range).length === 0
    const replace = (relearning: Relearning | null): Promise<boolean> => {
      const taken = log.compacted.replacedBy(relearning?.passing(batches) ?? batches, range.from)
      const old = log.segments.all.filter(({ base }) => base >= range.from && base < range.to)
      return this.#replacer.replace(old, taken, log.limits.segmentBytes, {
        prepare: () => relearning?.catchUp() ?? null,
        done: () => {
          relearning?.apply()
          log.gaps.fill(range)
          log.tail.forgetFlushed()
          if (resolves !== undefined) log.transactions.resolve(resolves)
        },
      })
    }
    return isKnown ? replace(null) : this.#relearn(range.from, replace)
  }

  /** Runs work that learns the producers and transactions again from this offset on. Resolves with false if the segments change first. */
  async #relearn(from: number, work: (relearning: Relearning) => Promise<boolean>): Promise<boolean> {
    const log = this.#log
    const haveChanged = log.segments.watch()
    try {
      const recalled = await this.#aborted.recall(from <= log.start ? 0 : from)
      return !haveChanged() && (await work(new Relearning(this.#source, from, log.now(), recalled)))
    } finally {
      this.#aborted.unpin()
      log.changed()
    }
  }

  /**
   * Reads the transactions again that are not compacted here, and so finds those whose markers an older release has
   * lost. Resolves with false if the segments change meanwhile. Throws {@link UnreadableRecords}.
   */
  checkTransactions(): Promise<boolean> {
    const haveChanged = this.#log.segments.watch()
    return this.#relearn(this.#log.compacted.end, async relearning => {
      for (
        let reading = relearning.catchUp();
        reading !== null && !haveChanged();
        reading = relearning.catchUp()
      )
        await reading
      if (!haveChanged()) relearning.apply()
      return !haveChanged()
    })
  }
}
