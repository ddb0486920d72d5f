import type { ShownRecord } from 'dmq-wire/rest/letter-schemas'
import { contentOf } from 'dmq-wire/rest/record-line'
import type { KeyAndValue } from '../../shared/protocol/kafka/records.ts'

/** A list shows so much of each value and header, and so many headers. */
const SHOWN_BYTES = 1_024
const SHOWN_HEADERS = 24
/** A key is of use only as a whole, since commands take it. */
const KEY_BYTES = 8_192

/** The last headers are kept: the id of a job, and those of a dead letter, stand behind those of its sender. */
export function shownRecord(
  { timestamp, key, value, headers = [] }: KeyAndValue & { readonly timestamp: number },
  valueBytes = SHOWN_BYTES,
): ShownRecord {
  let isCut = headers.length > SHOWN_HEADERS
  const beginningOf = (bytes: Buffer | null, length = SHOWN_BYTES) => {
    if (bytes === null || bytes.length <= length) return contentOf(bytes)
    isCut = true
    // A cut inside a character would turn text into base64.
    let end = length
    while (end > length - 3 && (bytes[end]! & 0xc0) === 0x80) end -= 1
    return contentOf(bytes.subarray(0, end))
  }
  return {
    timestamp,
    key: beginningOf(key, Math.max(KEY_BYTES, valueBytes)),
    value: beginningOf(value, valueBytes),
    headers: headers
      .slice(-SHOWN_HEADERS)
      .map(({ name, value }) => ({ name: name.slice(0, SHOWN_BYTES), value: beginningOf(value) })),
    isCut,
  }
}
