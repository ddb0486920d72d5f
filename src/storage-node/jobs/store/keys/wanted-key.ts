import { DmqError } from 'dmq-wire/base/errors'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { digestOf } from '../../../../shared/io/fingerprint.ts'
import { idHashOfDigest } from '../../log/id-hash.ts'

/** `hash` is the key hash that the rows of the key's jobs carry. */
export type WantedKey = { readonly hash: number; is(key: Buffer): boolean }

export type NamedKey = {
  readonly key?: NonNullable<Content> | undefined
  readonly keySha256?: string | undefined
}

/**
 * A request names a key by its SHA-256 if the key is too long for a URL or is not text. Returns null if the
 * request names no key.
 */
export function wantedKeyOf({ key, keySha256 }: NamedKey): WantedKey | null {
  if (key !== undefined && keySha256 !== undefined)
    throw new DmqError('INVALID_REQUEST', 'give either key or keySha256')
  if (key !== undefined) {
    const bytes = bytesOf(key)!
    return { hash: hashOf(digestOf(bytes)), is: other => other.equals(bytes) }
  }
  if (keySha256 === undefined) return null
  const digest = Buffer.from(keySha256, 'hex').toString('binary')
  return { hash: hashOf(digest), is: other => digestOf(other) === digest }
}

/** Never returns 0, because that hash stands for the jobs without a key. */
function hashOf(digest: string): number {
  return idHashOfDigest(digest)[0] || 1
}
