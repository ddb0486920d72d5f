import { digestOf } from '../../../shared/io/fingerprint.ts'
import type { IdHash } from '../rules/due-table.ts'

export function idHash(key: Uint8Array | string): IdHash {
  return idHashOfDigest(digestOf(key))
}

export function idHashOfDigest(digest: string): IdHash {
  const bits = (from: number): number => {
    let value = digest.charCodeAt(from + 6) & 0xf
    for (let i = 0; i < 6; i++) value = 256 * value + digest.charCodeAt(from + i)
    return value
  }
  return [bits(0), bits(7)]
}
