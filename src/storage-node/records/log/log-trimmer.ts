import type { Segment } from '../segments/segment.ts'
import type { SegmentReplacer } from '../segments/segment-replacer.ts'
import type { SegmentSearch } from '../segments/segment-search.ts'
import type { LogContent } from './log-content.ts'

type Content = Pick<LogContent, 'start' | 'durableStart' | 'flushedEnd' | 'segments' | 'gaps'>

/** Removes the deleted records from the segment in which a log begins. Otherwise they leave the disk only with that segment. */
export class LogTrimmer {
  readonly #log: Content
  readonly #search: Pick<SegmentSearch, 'batchesIn'>
  readonly #replacer: Pick<SegmentReplacer, 'replace'>

  constructor(
    log: Content,
    search: Pick<SegmentSearch, 'batchesIn'>,
    replacer: Pick<SegmentReplacer, 'replace'>,
  ) {
    this.#log = log
    this.#search = search
    this.#replacer = replacer
  }

  /** The first segment, if it has deleted records. */
  get remnant(): Segment | null {
    const [first] = this.#log.segments.all
    return first !== undefined && first.base < this.#log.durableStart ? first : null
  }

  /** Rewrites {@link remnant} from the batch on in which the log begins. False: it is not closed, or a repair will rewrite it. */
  async trim(): Promise<boolean> {
    const { segments, gaps, durableStart, flushedEnd } = this.#log
    const [first] = segments.closed(flushedEnd)
    if (first === undefined || first.segment !== this.remnant || first.segment.isDamaged) return false
    if (gaps.all.some(({ from }) => from < first.end)) return false
    const batches = this.#search.batchesIn([first.segment], durableStart)
    return this.#replacer.replace([first.segment], batches, Number.POSITIVE_INFINITY, { done() {} })
  }
}
