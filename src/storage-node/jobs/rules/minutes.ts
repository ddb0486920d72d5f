// Counts finished jobs by the minute, as the metrics of BullMQ do.

const MINUTE_MS = 60_000

/** `minuteAt`: when the first job of the present minute was counted. `countBefore`: of the minutes before that. */
export type Minutes = { readonly count: number; readonly minuteAt: number; readonly countBefore: number }

/** Counts one more job. `ended`: the counts of the minutes that have ended since the last one, at most `pointsMax`, the newest first. */
export function minutesAfter(
  before: Minutes | undefined,
  at: number,
  pointsMax: number,
): { readonly minutes: Minutes; readonly ended: readonly number[] } {
  const { count, minuteAt, countBefore } = before ?? { count: 0, minuteAt: at, countBefore: 0 }
  const length = Math.min(pointsMax, Math.floor(at / MINUTE_MS) - Math.floor(minuteAt / MINUTE_MS))
  if (length <= 0) return { minutes: { count: count + 1, minuteAt, countBefore }, ended: [] }
  return {
    minutes: { count: count + 1, minuteAt: at, countBefore: count },
    ended: Array.from({ length }, (_, i) => (i === length - 1 ? count - countBefore : 0)),
  }
}
