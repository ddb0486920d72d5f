// Which lines the log of a job keeps.

/** Its lines have the numbers from `first` up to `end`. `dropped`: how many before those went because it was full. */
export type LogSpan = {
  readonly first: number
  readonly end: number
  readonly length: number
  readonly dropped?: number | undefined
}
/** `skipped`: the lines before it that its client has dropped. */
type NewLine = {
  readonly lineLength: number | undefined
  readonly keep: number | undefined
  readonly skipped?: number | undefined
}
export type LogLimits = { readonly logLines: number; readonly logLength: number }

/**
 * Returns the log with one more line, if `lineLength` is given, and with at most `keep` lines. The lengths of single lines are not
 * stored, so those that go count as average ones.
 */
export function logAfter(
  before: LogSpan,
  { lineLength, keep, skipped = 0 }: NewLine,
  limits: LogLimits,
): LogSpan {
  const end = before.end + (lineLength === undefined ? 0 : 1)
  const average = before.length / Math.max(1, before.end - before.first)
  const oldLinesMax =
    average === 0 ? before.end : Math.floor((limits.logLength - (lineLength ?? 0)) / average + 1e-9)
  const wanted = Math.max(before.first, end - (keep ?? end))
  const first = Math.max(wanted, end - limits.logLines, before.end - oldLinesMax)
  const length = Math.round(average * Math.max(0, before.end - first)) + (first < end ? (lineLength ?? 0) : 0)
  // Lines that `keep` would have removed anyway are not missed.
  const missed = (before.dropped ?? 0) + skipped + first - before.first
  const dropped = keep === undefined ? missed : Math.min(missed, keep - (end - first))
  return { first, end, length, dropped: dropped > 0 ? dropped : undefined }
}

/** Counts the lines that a reader gets, with the one that tells of dropped ones. */
export function shownLineCount(log: LogSpan | undefined): number {
  return log === undefined ? 0 : log.end - log.first + (log.dropped === undefined ? 0 : 1)
}

export function droppedNotice(dropped: number, { logLines, logLength }: LogLimits): string {
  return `[DMQ has dropped the oldest ${dropped === 1 ? 'line' : `${dropped} lines`}: a log keeps ${logLines} lines, with about ${logLength} characters in all]`
}
