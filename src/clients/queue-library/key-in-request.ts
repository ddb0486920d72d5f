import { createHash } from 'node:crypto'

/** A longer key may not fit into a URL. */
const KEY_LENGTH_MAX = 1_000

/** Names a key in a filter or a query. */
export function keyInRequest(key: string | undefined): { key?: string; keySha256?: string } {
  if (key === undefined) return {}
  return key.length <= KEY_LENGTH_MAX
    ? { key }
    : { keySha256: createHash('sha256').update(key).digest('hex') }
}
