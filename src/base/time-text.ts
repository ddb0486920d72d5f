const FORM = /^(\d{4}-\d\d-\d\d)([T ]\d\d:\d\d(:\d\d(\.\d{1,9})?)?(Z|[+-]\d\d:\d\d))?$/

/**
 * Reads a time such as `2026-12-24T18:00:00Z`, or a day such as `2026-12-24`, which begins at midnight UTC. Returns epoch
 * milliseconds; null: it is neither. `Date.parse` alone accepts too much: it reads `now-1` as a day in 2001.
 */
export function timeIn(text: string): number | null {
  const day = FORM.exec(text)?.[1]
  const midnight = day === undefined ? Number.NaN : Date.parse(day)
  // A 31 February would become a day in March.
  if (Number.isNaN(midnight) || !new Date(midnight).toISOString().startsWith(day!)) return null
  const time = Date.parse(text)
  return Number.isNaN(time) ? null : time
}
