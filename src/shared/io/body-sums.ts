import { crc32 } from 'node:zlib'
import { contentMd5 } from './fingerprint.ts'

/** The checksums of a body that is given part by part. */
export interface BodySums {
  /** Returns the CRC-32 of this part, which comes in pieces, continued from `crc`. One call at a time. */
  add(pieces: readonly Uint8Array[], crc: number): Promise<number>
  /** Returns the `Content-MD5` of all parts. */
  finish(): Promise<string>
  close(): void
}

export function sumsInThisThread(): BodySums {
  const md5 = contentMd5()
  return {
    async add(pieces, crc) {
      for (const piece of pieces) md5.add(piece)
      return pieces.reduce((sum, piece) => crc32(piece, sum), crc)
    },
    finish: async () => md5.finish(),
    close() {},
  }
}
