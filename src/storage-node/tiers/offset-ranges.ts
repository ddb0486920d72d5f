import type { OffsetRange } from '../../shared/metadata/tier.ts'

/** Returns the same offsets in ascending ranges, of which none is empty, and no two touch. */
export function mergedRanges(ranges: readonly OffsetRange[]): OffsetRange[] {
  const merged: OffsetRange[] = []
  for (const { from, to } of ranges.filter(one => one.from < one.to).sort((a, b) => a.from - b.from)) {
    const last = merged.at(-1)
    if (last === undefined || last.to < from) merged.push({ from, to })
    else merged[merged.length - 1] = { from: last.from, to: Math.max(last.to, to) }
  }
  return merged
}

/** Returns the offsets of `ranges` that none of `others` has. */
export function rangesWithout(ranges: readonly OffsetRange[], others: readonly OffsetRange[]): OffsetRange[] {
  const cuts = mergedRanges(others)
  const left: OffsetRange[] = []
  let next = 0
  for (const range of mergedRanges(ranges)) {
    let { from } = range
    while (next < cuts.length && cuts[next]!.to <= from) next++
    for (let i = next; i < cuts.length && cuts[i]!.from < range.to; i++) {
      left.push({ from, to: cuts[i]!.from })
      from = cuts[i]!.to
    }
    left.push({ from, to: range.to })
  }
  return left.filter(({ from, to }) => from < to)
}

export function rangesWithin(ranges: readonly OffsetRange[], { from, to }: OffsetRange): OffsetRange[] {
  return mergedRanges(ranges.map(one => ({ from: Math.max(from, one.from), to: Math.min(to, one.to) })))
}
