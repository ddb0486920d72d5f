import { sizeText } from '../../../shared/base/size-text.ts'

/** Stands for a figure that nobody knows now. It is never shown as 0. */
export const UNKNOWN = '?'
type Figure = number | null | undefined

const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
/** A job a minute is not 0/s. */
const SMALL = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 })

export function count(number: Figure): string {
  return number == null ? UNKNOWN : WHOLE.format(number)
}

export function some(number: Figure, noun: string): string {
  return `${count(number)} ${noun}${number === 1 ? '' : 's'}`
}

export function size(bytes: Figure): string {
  return bytes == null ? UNKNOWN : sizeText(bytes)
}

export function rate(perSecond: Figure): string {
  return perSecond == null ? UNKNOWN : `${(perSecond < 10 ? SMALL : WHOLE).format(perSecond)}/s`
}

export function byteRate(perSecond: Figure): string {
  return perSecond == null ? UNKNOWN : `${sizeText(Math.round(perSecond))}/s`
}

export function span(ms: Figure): string {
  if (ms == null) return UNKNOWN
  if (ms > 0 && ms < 1_000) return `${Math.round(ms)} ms`
  const seconds = Math.round(ms / 1_000)
  if (seconds < 120) return `${seconds} s`
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)} h` : `${count(seconds / 86_400)} days`
}
