const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const

/** Text for people: `400 days`, `3 hours`, `90 seconds`; in the largest unit of which there are two or more. */
export function durationText(ms: number): string {
  const [unit, length] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['second', 1_000]
  return `${Math.round(ms / length)} ${unit}s`
}
