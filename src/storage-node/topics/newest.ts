import type { Range } from './records-from.ts'
import type { TopicReader } from './topic-reader.ts'
import type { TopicRecord } from './topic-record.ts'

const FURTHER_BACK = 8

type Parts = {
  /** Resolves with ranges that begin so many offsets before the ends. */
  readonly rangesBack: (offsets: number) => Promise<readonly Range[]>
  readonly readerOf: (ranges: readonly Range[]) => TopicReader
  readonly isWanted: (record: TopicRecord) => boolean
}

/**
 * Finds where the newest `count` of the wanted records begin, over all partitions. Only places are kept meanwhile, so the records may be of any size.
 * Reading begins further back until there are enough: some offsets are no records but the ends of transactions.
 */
export async function* newestRanges(count: number, parts: Parts): AsyncGenerator<[], readonly Range[]> {
  for (let offsets = count; ; offsets *= FURTHER_BACK) {
    const ranges = await parts.rangesBack(offsets)
    const places: { readonly partition: number; readonly offset: number }[] = []
    for await (const chunk of parts.readerOf(ranges).read()) {
      for (const record of chunk.filter(parts.isWanted))
        places.push({ partition: record.partition, offset: record.offset })
      places.splice(0, Math.max(0, places.length - count))
      yield []
    }

    if (places.length < count && !ranges.every(({ isWhole }) => isWhole)) continue
    const starts = new Map(places.toReversed().map(({ partition, offset }) => [partition, offset]))
    return ranges.map(range => ({ ...range, start: starts.get(range.partition) ?? range.end }))
  }
}
