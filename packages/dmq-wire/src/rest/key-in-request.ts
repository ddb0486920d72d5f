import { createHash } from 'node:crypto'
import { contentOfText } from './exact-text.ts'
import { bytesOf } from './record-line.ts'

/** A longer key may not fit into a URL. */
const KEY_LENGTH_MAX = 1_000

/** Names a key in a filter or a query. */
export function keyInRequest(key: string | undefined): { key?: string; keySha256?: string } {
  if (key === undefined) return {}
  const content = contentOfText(key)
  return typeof content === 'string' && content.length <= KEY_LENGTH_MAX
    ? { key: content }
    : { keySha256: createHash('sha256').update(bytesOf(content)!).digest('hex') }
}
