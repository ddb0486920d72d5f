import { createHash, hash } from 'node:crypto'

/** A short name for a text. Two different texts practically never have the same one. */
export function fingerprint(text: string): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, 22)
}

/** Returns the SHA-256 of these bytes, a character for each byte: a text is made in half the time of a buffer. */
export function digestOf(bytes: Uint8Array | string): string {
  return hash('sha256', bytes, 'binary')
}

/** Sums up the `Content-MD5` of a body that is never in memory as a whole. */
export function contentMd5(): { add(bytes: Uint8Array): void; finish(): string } {
  const sum = createHash('md5')
  return { add: bytes => void sum.update(bytes), finish: () => sum.digest('base64') }
}

/** Returns the MD5 of these parts, for formats that prescribe it. */
export function md5(parts: readonly (string | Uint8Array)[]): Buffer {
  return parts.reduce((sum, part) => sum.update(part), createHash('md5')).digest()
}
