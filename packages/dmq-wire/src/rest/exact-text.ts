// Keys and headers are bytes, and handlers get texts. Replacing the bytes that are not UTF-8 would make different keys one.
// So such bytes are spelled as U+FFFD and their hex digits, and so is a text that looks like such a spelling.

import { isUtf8 } from 'node:buffer'
import { bytesOf, contentOf } from './record-line.ts'
import type { Content } from './record-schemas.ts'

const MARK = '\uFFFD'
const SPELLING = /^\uFFFD[0-9a-f]+$/

/** Null: the text stands for itself. */
function spelledBy(text: string): Buffer | null {
  if (!SPELLING.test(text) || text.length % 2 === 0) return null
  const bytes = Buffer.from(text.slice(1), 'hex')
  return !isUtf8(bytes) || spelledBy(bytes.toString()) !== null ? bytes : null
}

/** Different bytes give different texts. */
export function exactTextOf(content: Content): string | null {
  if (content === null) return null
  const text = typeof content === 'string' ? content : contentOf(bytesOf(content))
  return typeof text === 'string' && spelledBy(text) === null
    ? text
    : MARK + bytesOf(content)!.toString('hex')
}

/** The reverse of {@link exactTextOf}, so that a job's key names the same key in other calls. */
export function contentOfText(text: string): NonNullable<Content> {
  const bytes = spelledBy(text)
  return bytes === null ? text : contentOf(bytes)!
}
