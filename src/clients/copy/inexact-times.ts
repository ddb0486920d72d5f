// Compaction takes a record away once a later one has replaced it. A copy that reads a queue's log afterwards cannot tell what the queue
// was between the two, so no restore may end there.

import { timeText } from 'dmq-wire/base/time-text'

/** The times between these two, in epoch milliseconds. `from` 0: all before `to`. */
export type TimeSpan = { readonly from: number; readonly to: number }

/** Each backup run may add one. */
const SPANS_MAX = 100

/** Returns the spans in their order, with those joined that overlap. Of too many the oldest become one. */
export function withSpan(known: readonly TimeSpan[], added: TimeSpan): TimeSpan[] {
  const all: TimeSpan[] = []
  for (const span of [...known, added].sort((a, b) => a.from - b.from)) {
    const last = all.at(-1)
    if (last !== undefined && span.from < last.to)
      all.splice(-1, 1, { ...last, to: Math.max(last.to, span.to) })
    else all.push(span)
  }
  return all.length > SPANS_MAX ? all.toSpliced(0, 2, { from: all[0]!.from, to: all[1]!.to }) : all
}

/** Returns why a restore cannot end at this time, or null. */
export function inexactFault(spans: readonly TimeSpan[], until: number): string | null {
  const span = spans.find(({ from, to }) => from < until && until < to)
  if (span === undefined) return null
  // With milliseconds, since the exact time between two spans may be short.
  const from = new Date(span.from).toISOString()
  const to = new Date(span.to).toISOString()
  return `--until is ${timeText(until)}, but the source had compacted the records of that time before a backup read them, so jobs would be missing or run again. Give ${span.from > 0 ? `${from} or ` : ''}${to}. A backup with --follow has every moment`
}
