import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { Semaphore } from 'dmq-wire/base/semaphore'
import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import type { LogState } from '../log-state.ts'
import { packProducers } from '../producers/packed-producers.ts'
import type { Producer } from '../producers/producer-table.ts'
import type { Checkpoint, SavedLog } from './checkpoint.ts'
import { FORMAT, readCopy, TIERED_FORMAT, UnreadableCheckpoint } from './checkpoint.ts'

/**
 * The file `checkpoint` says which format a folder has. It is text: a checksum of everything after it, then lines.
 *
 * In format 1 it is the checkpoint itself, with `checkpoint.copy`: a line of JSON for the whole, and one for each log.
 * Release 86b3d80 takes any sound file for that, and deletes the logs that it does not name. So later formats begin
 * with a line that is no JSON. That release then ends, quotes the line, and has changed nothing.
 */
export const FORMAT_FILE = 'checkpoint'
const OLD_COPY = 'checkpoint.copy'
/** V8 quotes no more than 20 characters. */
const REFUSAL = 'needs a newer DMQ'

const CHECKSUM_CHARACTERS = 8
const NEWLINE = 10

type OldLog = LogState & { readonly producers: readonly Producer[] }

/** Returns the checkpoint of a folder in format 1, or the number of a later format. Throws {@link UnreadableCheckpoint}. */
export async function readFormat(
  disk: AsyncDisk,
  folder: string,
): Promise<Checkpoint | number | 'damaged' | null> {
  let isDamaged = false
  for (const name of [FORMAT_FILE, OLD_COPY]) {
    const bytes = await readCopy(disk, folder, name)
    if (bytes === null) continue
    const content = bytes.subarray(CHECKSUM_CHARACTERS + 1)
    if (bytes.toString('latin1', 0, CHECKSUM_CHARACTERS) === checksumText(content))
      return parsed(content, folder)
    isDamaged = true
  }
  return isDamaged ? 'damaged' : null
}

/** Marks a folder with its format, from which there is no way back. */
export class FolderFormat {
  readonly #write: (format: number) => Promise<void>
  readonly #writes = new Semaphore(1)
  #wanted: number
  #written = 0

  constructor(disk: AsyncDisk, folder: string, hasTiers: boolean) {
    this.#write = format => writeFormat(disk, folder, format)
    this.#wanted = hasTiers ? TIERED_FORMAT : FORMAT
  }

  get isMarked(): boolean {
    return this.#written === this.#wanted
  }

  mark(): Promise<void> {
    return this.#writes.run(async () => {
      if (this.isMarked) return
      const format = this.#wanted
      await this.#write(format)
      this.#written = format
    })
  }

  allowTiers(): Promise<void> {
    this.#wanted = TIERED_FORMAT
    return this.mark()
  }
}

async function writeFormat(disk: AsyncDisk, folder: string, format: number): Promise<void> {
  const content = Buffer.from(`${REFUSAL}\n${JSON.stringify({ format })}\n`)
  await disk.replaceFile(
    join(folder, FORMAT_FILE),
    Buffer.concat([Buffer.from(`${checksumText(content)}\n`), content]),
  )
  await disk.remove(join(folder, OLD_COPY))
  await disk.syncFolder(folder)
}

function parsed(content: Buffer, folder: string): Checkpoint | number {
  const lines = linesOf(content)
  const first = lines.next().value!
  if (first !== REFUSAL) return { ...JSON.parse(first), number: 0, logs: Array.from(lines, oldLog) }
  const { format } = JSON.parse(lines.next().value!) as { format: number }
  if (format <= TIERED_FORMAT) return format
  throw new UnreadableCheckpoint(
    `${folder}: a newer release of DMQ has written these records, in format ${format}; this one reads up to ${TIERED_FORMAT}. Start the newer release`,
  )
}

/** Line by line: the whole content may not fit into one string. */
function* linesOf(content: Buffer): Generator<string, undefined> {
  for (let at = 0; at < content.length;) {
    const end = content.indexOf(NEWLINE, at)
    yield content.toString('utf8', at, end)
    at = end + 1
  }
}

function oldLog(line: string): SavedLog {
  const { producers, ...log } = JSON.parse(line) as OldLog
  return { ...log, producers: packProducers(producers) }
}

function checksumText(content: Buffer): string {
  return crc32(content).toString(16).padStart(CHECKSUM_CHARACTERS, '0')
}
