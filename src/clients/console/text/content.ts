import { printable } from 'dmq-wire/base/printable'
import type { Content, Decoded } from 'dmq-wire/rest/record-schemas'
import { indented } from '../../../shared/base/indented-json.ts'

export const READINGS = ['auto', 'text', 'hex'] as const
export type Reading = (typeof READINGS)[number]

/** A key, a value or a header for the eye. `note`: what else the bytes may mean. */
export type Shown = {
  readonly kind: 'null' | 'empty' | 'JSON' | 'text' | 'binary'
  readonly text: string
  readonly note: string
}

export function bytesOf(content: NonNullable<Content>): Uint8Array<ArrayBuffer> {
  if (typeof content === 'string') return new TextEncoder().encode(content)
  const text = atob(content.base64)
  return new Uint8Array(text.length).map((_, i) => text.charCodeAt(i))
}

/** Decodes by looking. `isLong`: with line breaks and margins; else as one line. */
export function shown(content: Content, reading: Reading, isLong = false): Shown {
  if (content === null) return { kind: 'null', text: '', note: '' }
  if (content === '') return { kind: 'empty', text: '', note: '' }
  const isBinary = typeof content !== 'string' || content.slice(0, 64).includes('\0')
  if (reading === 'hex' || (isBinary && reading === 'auto')) {
    const bytes = bytesOf(content)
    return {
      kind: 'binary',
      text: hexOf(isLong ? bytes : bytes.subarray(0, 64), isLong),
      note: noteOn(bytes),
    }
  }
  const text = typeof content === 'string' ? content : new TextDecoder().decode(bytesOf(content))
  if (!isLong) return { kind: 'text', text: printable(text), note: '' }
  const json = reading === 'auto' ? indented(text) : null
  return {
    kind: json === null ? 'text' : 'JSON',
    text: (json ?? text).split('\n').map(printable).join('\n'),
    note: '',
  }
}

export function lineOf(content: Content | undefined): string {
  return shown(content ?? null, 'auto').text.slice(0, 1_000)
}

/** Returns what to show of a key or a value: its JSON if it was decoded, unless its bytes are asked for. */
export function contentToShow(content: Content, decoded: Decoded | undefined, reading: Reading): Content {
  return reading === 'auto' && decoded !== undefined && 'json' in decoded ? decoded.json : content
}

function hexOf(bytes: Uint8Array, hasLines: boolean): string {
  const pairs = Array.from(
    bytes,
    (byte, i) => `${hasLines && i % 16 === 0 ? '\n' : ' '}${byte.toString(16).padStart(2, '0')}`,
  )
  return pairs.join('').slice(1)
}

function noteOn(bytes: Uint8Array): string {
  const view = new DataView(bytes.buffer)
  const { length } = bytes
  return [
    length === 4 && `int32 ${view.getInt32(0)}`,
    length === 8 && `int64 ${view.getBigInt64(0)}`,
    length === 16 &&
      `UUID ${hexOf(bytes, false)
        .replaceAll(' ', '')
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}`,
    length >= 5 && bytes[0] === 0 && `schema id ${view.getInt32(1)}`,
  ]
    .filter(Boolean)
    .join(', or ')
}
