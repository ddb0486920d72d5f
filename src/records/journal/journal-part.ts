import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { readU64, writeU64 } from '../../base/bytes.ts'
import type { AsyncDisk, AsyncFile } from '../../io/async-disk.ts'

/**
 * The journal is a row of files, its *parts*. A part is filled with zeros before use. So nothing is allocated while producers wait, and bytes that
 * were never written can be told from damaged ones.
 *
 * ```
 *  0  8 bytes  magic
 *  8  u64      sequence: 1, 2, 3, ... without a gap
 * 16  u64      number of its first frame
 * 24  u32      CRC-32 of 0 to 23
 * 512          frames, up to the first zero
 * ```
 */
export const PART_HEADER_BYTES = 512
const MAGIC = Buffer.from('DMQJRNL1')
const CHECKED = 24
const PREPARED = 'prepared'
const ZEROS = Buffer.alloc(1024 * 1024)

export type PartHeader = {
  readonly sequence: number
  readonly firstFrame: number
}

export function partName(sequence: number): string {
  return `${String(sequence).padStart(10, '0')}.journal`
}

/** Returns the sequence of a part; null: the name is not that of a part. */
export function sequenceOf(name: string): number | null {
  const [, digits] = /^(\d{10})\.journal$/.exec(name) ?? []
  return digits === undefined ? null : Number(digits)
}

function encodeHeader({ sequence, firstFrame }: PartHeader): Buffer {
  const bytes = Buffer.alloc(PART_HEADER_BYTES)
  MAGIC.copy(bytes)
  writeU64(bytes, sequence, 8)
  writeU64(bytes, firstFrame, 16)
  bytes.writeUInt32LE(crc32(bytes.subarray(0, CHECKED)), CHECKED)
  return bytes
}

/** Returns null if the part begins with something else. */
export function decodeHeader(part: Buffer): PartHeader | null {
  const isOurs = part.length >= PART_HEADER_BYTES && part.subarray(0, MAGIC.length).equals(MAGIC)
  if (!isOurs || part.readUInt32LE(CHECKED) !== crc32(part.subarray(0, CHECKED))) return null
  return { sequence: readU64(part, 8), firstFrame: readU64(part, 16) }
}

/** Makes a file of zeros, which are really on the disk when it resolves. */
export async function preparePart(disk: AsyncDisk, folder: string, bytes: number): Promise<AsyncFile> {
  const file = await disk.open(join(folder, PREPARED), 'create')
  return orClosed(file, async () => {
    for (let position = 0; position < bytes; position += ZEROS.length)
      await file.write(ZEROS.subarray(0, Math.min(ZEROS.length, bytes - position)), position)
    await file.sync()
    return file
  })
}

/** Takes a prepared file into use. It gets its header before its name, and both before any frame. */
export async function beginPart(
  disk: AsyncDisk,
  folder: string,
  file: AsyncFile,
  header: PartHeader,
): Promise<string> {
  const path = join(folder, partName(header.sequence))
  return orClosed(file, async () => {
    await file.writeDurably(encodeHeader(header), 0)
    await disk.rename(join(folder, PREPARED), path)
    await disk.syncFolder(folder)
    return path
  })
}

/** Closes the file if the work fails. */
async function orClosed<T>(file: AsyncFile, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    await file.close()
    throw error
  }
}
