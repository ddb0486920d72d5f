import { printable } from 'dmq-wire/base/printable'
import { positionText } from '../shared/base/position-text.ts'
import type { StoredRecord } from './types.ts'

const SHOWN_MAX = 10

/** Returns records as lines for people: partition, offset, key and value. Shows the first ones, or the last ones. */
export function listed(records: readonly StoredRecord[], which: 'first' | 'last' = 'first'): string {
  const shown = which === 'first' ? records.slice(0, SHOWN_MAX) : records.slice(-SHOWN_MAX)
  return shown
    .map(
      ({ partition, offset, key, value }) =>
        `\n  ${printable(`${positionText({ partition, offset })} ${key}: ${value}`)}`,
    )
    .join('')
}
