export type Zone = 'local' | 'UTC'

const LAST_TIME = 253_402_214_400_000

/** Returns `2026-12-24 18:00:00.000` in a zone. Clients may write any number as a time: one that is no date stays a number. */
export function dateText(time: number, zone: Zone): string {
  if (!(time >= 0 && time < LAST_TIME)) return String(time)
  const shiftMs = zone === 'UTC' ? 0 : -60_000 * new Date(time).getTimezoneOffset()
  return new Date(time + shiftMs).toISOString().slice(0, -1).replace('T', ' ')
}

/** The same to the second, and without the day if that is the day of `today`. */
export function clockText(time: number, zone: Zone, today: number, hasMs = false): string {
  const text = dateText(time, zone).slice(0, hasMs ? undefined : 19)
  return text.startsWith(dateText(today, zone).slice(0, 11)) ? text.slice(11) : text
}

/** Links and the API have times in UTC, and a picker has them in the chosen zone. Empty: no time. */
export function toPicker(iso: string, zone: Zone): string {
  const time = Date.parse(iso)
  return Number.isNaN(time) ? '' : dateText(time, zone).slice(0, 19).replace(' ', 'T')
}

export function fromPicker(value: string, zone: Zone): string {
  const time = Date.parse(zone === 'UTC' ? `${value}Z` : value)
  return Number.isNaN(time) ? '' : new Date(time).toISOString().replace('.000Z', 'Z')
}
