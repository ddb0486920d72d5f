import type { KeyAndValue } from '../../../src/shared/protocol/kafka/records.ts'

export const CHANGELOG = 'changelog'
const KEYS = 8
/** After this many values the oldest key is not written any more, so that its last record stays the newest. */
const VALUES_PER_KEY = 5
const TOMBSTONE_EVERY = 7

/** Returns the record that a value leaves in the changelog. `attempt` tells the tries of a transaction apart. */
export function changeOf(value: number, attempt = 0): KeyAndValue {
  const key = Buffer.from(String(Math.floor(value / VALUES_PER_KEY) + ((value + attempt) % KEYS)))
  return { key, value: value % TOMBSTONE_EVERY === 0 ? null : Buffer.from(`${value} in ${attempt}`) }
}
