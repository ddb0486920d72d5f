import { crc32 } from 'node:zlib'
import type { CheckpointHead } from './checkpoint.ts'

/**
 * A copy of the checkpoints is a row of sections. Little-endian.
 *
 * ```
 * 0  u32  bytes of the content
 * 4  u32  CRC-32 of everything from 8 on
 * 8  u8   kind
 * 9       content
 * ```
 *
 * A checkpoint is a `log` (JSON) for each log that has changed, each followed by its changed `producers`, and an `end`
 * (JSON). It counts only with its end. The first one of a file has everything.
 */
const KINDS = ['log', 'producers', 'end'] as const
const HEAD_BYTES = 9

export type Section = { readonly kind: (typeof KINDS)[number]; readonly content: Buffer }

/** `deleted`: logs by the numbers that they were created with. */
export type CheckpointEnd = CheckpointHead & { readonly number: number; readonly deleted: readonly number[] }

export function encodeSection({ kind, content }: Section): [head: Buffer, content: Buffer] {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  head.writeUInt32LE(content.length, 0)
  head.writeUInt8(KINDS.indexOf(kind) + 1, 8)
  head.writeUInt32LE(crc32(content, crc32(head.subarray(8))), 4)
  return [head, content]
}

/** Returns the sections of all whole checkpoints in a file. `isSound`: nothing else is in it. */
export function decodeSections(file: Buffer): { readonly sections: Section[]; readonly isSound: boolean } {
  const sections: Section[] = []
  let at = 0
  while (at + HEAD_BYTES <= file.length) {
    const end = at + HEAD_BYTES + file.readUInt32LE(at)
    if (end > file.length || file.readUInt32LE(at + 4) !== crc32(file.subarray(at + 8, end))) break
    sections.push({ kind: KINDS[file[at + 8]! - 1]!, content: file.subarray(at + HEAD_BYTES, end) })
    at = end
  }
  const count = sections.findLastIndex(({ kind }) => kind === 'end') + 1
  return {
    isSound: count > 0 && count === sections.length && at === file.length,
    sections: sections.slice(0, count),
  }
}
