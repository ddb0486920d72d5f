import { crc32 } from 'node:zlib'
import { readU64, writeU64 } from '../../../shared/base/bytes.ts'
import type { AsyncFile } from '../../../shared/io/async-disk.ts'
import { BLOCK_BYTES } from '../../../shared/io/async-disk.ts'
import type { JournalStart } from './journal.ts'
import { PAYLOAD_BYTES, SECTOR_BYTES, stampSectors } from './sectors.ts'

/**
 * The journal is a sequence of files. A journal file has all its space before use, so nothing is allocated
 * while producers wait.
 *
 * ```
 *  0  8 bytes  magic, which ends with the format
 *  8  u64      sequence: 1, 2, 3, ... without a gap
 * 16  u64      number of its first frame
 * 24  u32      CRC-32 of 0 to 23
 * 512          frames, up to the first zero; from format 2 on in stamped sectors (sectors.ts)
 * ```
 */
export const FILE_HEADER_BYTES = SECTOR_BYTES
const MAGIC = 'DMQJRNL'
export const PART_FORMAT = 2
const CHECKED = 24

export type JournalFileHeader = {
  readonly format: number
  readonly sequence: number
  readonly firstFrame: number
}

export function journalFileName(sequence: number): string {
  return `${String(sequence).padStart(10, '0')}.journal`
}

/** Returns the sequence of a journal file; null: the name is not that of a journal file. */
export function sequenceOf(name: string): number | null {
  const [, digits] = /^(\d{10})\.journal$/.exec(name) ?? []
  return digits === undefined ? null : Number(digits)
}

export function encodeHeader({ format, sequence, firstFrame }: JournalFileHeader): Buffer {
  const bytes = Buffer.alloc(FILE_HEADER_BYTES)
  bytes.write(`${MAGIC}${format}`)
  writeU64(bytes, sequence, 8)
  writeU64(bytes, firstFrame, 16)
  bytes.writeUInt32LE(crc32(bytes.subarray(0, CHECKED)), CHECKED)
  return bytes
}

/** Returns null if the journal file begins with something else. */
export function decodeHeader(part: Buffer): JournalFileHeader | null {
  const isOurs = part.length >= FILE_HEADER_BYTES && part.toString('latin1', 0, MAGIC.length) === MAGIC
  if (!isOurs || part.readUInt32LE(CHECKED) !== crc32(part.subarray(0, CHECKED))) return null
  const format = Number(part.toString('latin1', MAGIC.length, 8))
  return { format, sequence: readU64(part, 8), firstFrame: readU64(part, 16) }
}

/** Returns the size of a file that has space for so many bytes of frames. */
export function fileBytesFor(frameBytes: number): number {
  const bytes = FILE_HEADER_BYTES + Math.ceil(frameBytes / PAYLOAD_BYTES) * SECTOR_BYTES
  return bytes < BLOCK_BYTES ? bytes : Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES
}

/**
 * Writes frames to a journal file, each durably. It writes whole blocks, so it keeps what the last block has
 * already.
 */
export class JournalFileWriter {
  readonly sequence: number
  readonly file: AsyncFile
  readonly fileBytes: number
  readonly #salt: number
  readonly #header: Buffer
  readonly #blockBytes: number
  /** Bytes of frames in the journal file, and those of them that are in the last block. */
  #end = 0
  readonly #lastBlock: Buffer

  /** `header`: what the file begins with. */
  constructor(file: AsyncFile, fileBytes: number, header: Buffer, { sequence, salt }: JournalStart) {
    this.sequence = sequence
    this.file = file
    this.fileBytes = fileBytes
    this.#salt = salt
    this.#header = header
    this.#blockBytes =
      file.writeBlocks !== undefined && fileBytes % BLOCK_BYTES === 0 ? BLOCK_BYTES : SECTOR_BYTES
    this.#lastBlock = Buffer.alloc(this.#blockBytes)
  }

  get isHalfFull(): boolean {
    return 2 * this.#end > this.fileBytes
  }

  fits(frameBytes: number): boolean {
    return this.#fileEnd(this.#end + frameBytes) <= this.fileBytes
  }

  /** Writes a frame, which `encode` puts into the memory that it is given. `space` serves for that if it is large enough. */
  async write(frameBytes: number, encode: (target: Buffer) => void, space: Buffer): Promise<void> {
    const end = this.#end + frameBytes
    const [position, from] = this.#blockOf(this.#end)
    const length = this.#fileEnd(end) - position
    const memory = length <= space.length ? space.subarray(0, length) : Buffer.allocUnsafeSlow(length)
    const sectors = position === 0 ? memory.subarray(this.#header.copy(memory)) : memory

    this.#lastBlock.copy(sectors, 0, 0, this.#end - from)
    encode(sectors.subarray(this.#end - from, end - from))
    sectors.fill(0, end - from)
    sectors.copy(this.#lastBlock, 0, this.#blockOf(end)[1] - from, end - from)
    stampSectors(sectors, this.sequence, this.#salt)

    if (this.#blockBytes === BLOCK_BYTES) await this.file.writeBlocks!(memory, position)
    else await this.file.writeDurably(memory, position)
    this.#end = end
  }

  /** Returns for the block with this byte of the frames: its position in the file, and its first byte of frames. */
  #blockOf(at: number): [position: number, from: number] {
    const inFile = FILE_HEADER_BYTES + Math.floor(at / PAYLOAD_BYTES) * SECTOR_BYTES
    const position = inFile - (inFile % this.#blockBytes)
    return [position, (Math.max(0, position - FILE_HEADER_BYTES) / SECTOR_BYTES) * PAYLOAD_BYTES]
  }

  #fileEnd(end: number): number {
    return this.#blockOf(end - 1)[0] + this.#blockBytes
  }
}
