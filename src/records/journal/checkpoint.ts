import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { AsyncDisk } from '../../io/async-disk.ts'
import type { LogState } from '../log-state.ts'
import type { JournalStart } from './journal.ts'

/**
 * State of all partition logs, so that older parts of the journal can be deleted. The file is text: a checksum of everything after it, then one line
 * of JSON for the whole, then one for each log. There are two copies, written one after the other. One sound copy is enough.
 */
export type Checkpoint = {
  readonly format: 1
  /** The place where the journal goes on if none of its parts is left. */
  readonly journal: JournalStart
  /** Sequence of the oldest part of the journal that may have records that are in no segment. Left out: there is no such part. */
  readonly oldestPart?: number
  /** The number of the next log. */
  readonly nextLog: number
  readonly logs: readonly LogState[]
}

const COPIES = ['checkpoint', 'checkpoint.copy']
const CHECKSUM_CHARACTERS = 8
const PAUSE_BYTES = 256 * 1024
const NEWLINE = 10

/** No sound copy is left: each one is damaged or missing. */
export class DamagedCheckpoint extends Error {
  override name = 'DamagedCheckpoint'

  constructor(folder: string, state: 'damaged' | 'missing') {
    super(
      `${join(folder, COPIES[0]!)}: this file and its copy are ${state}, and without it records would be lost unnoticed. Put back a copy of ` +
        'the file from this very folder, if there is one; else empty the folder, and let the other storage nodes fill it again.',
    )
  }
}

export type CheckpointParts = {
  readonly disk: AsyncDisk
  readonly folder: string
  /** Lets other work run, and resolves after it: a checkpoint can be very large. */
  readonly pause: () => Promise<void>
}

/** Writes both copies. They are durable when it resolves. Returns the bytes of one. */
export async function writeCheckpoint(
  { disk, folder, pause }: CheckpointParts,
  { logs, ...head }: Checkpoint,
): Promise<number> {
  const lines: Buffer[] = []
  let checksum = 0
  let unpaused = 0

  for (const line of [head, ...logs]) {
    const bytes = Buffer.from(`${JSON.stringify(line)}\n`)
    lines.push(bytes)
    checksum = crc32(bytes, checksum)
    unpaused += bytes.length
    if (unpaused < PAUSE_BYTES) continue
    unpaused = 0
    await pause()
  }

  const bytes = Buffer.concat([Buffer.from(`${textOf(checksum)}\n`), ...lines])
  for (const name of COPIES) await disk.replaceFile(join(folder, name), bytes)
  return bytes.length
}

/** Returns null if no checkpoint was written yet. Throws {@link DamagedCheckpoint}. */
export async function readCheckpoint(disk: AsyncDisk, folder: string): Promise<Checkpoint | null> {
  let found = 0
  for (const name of COPIES) {
    const bytes = await disk.readFile(join(folder, name)).catch(unreadable)
    if (bytes === null) continue
    found += 1
    const content = bytes.subarray(CHECKSUM_CHARACTERS + 1)
    if (bytes.toString('latin1', 0, CHECKSUM_CHARACTERS) === textOf(crc32(content))) return parsed(content)
  }
  if (found === 0) return null
  throw new DamagedCheckpoint(folder, 'damaged')
}

/** Treats a copy in a bad sector as damaged. */
function unreadable(error: NodeJS.ErrnoException): Buffer {
  if (error.code !== 'EIO') throw error
  return Buffer.alloc(0)
}

/** Parses line by line: the whole content may not fit into one string. */
function parsed(content: Buffer): Checkpoint {
  const lines: unknown[] = []
  for (let at = 0; at < content.length; ) {
    const end = content.indexOf(NEWLINE, at)
    lines.push(JSON.parse(content.toString('utf8', at, end)))
    at = end + 1
  }
  const [head, ...logs] = lines
  return { ...(head as Omit<Checkpoint, 'logs'>), logs: logs as LogState[] }
}

function textOf(checksum: number): string {
  return checksum.toString(16).padStart(CHECKSUM_CHARACTERS, '0')
}
