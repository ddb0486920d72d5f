import { join } from 'node:path'
import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import type { JournalStart } from '../journal/journal.ts'
import type { LogState } from '../log-state.ts'

/** The format of checkpoints and of the journal that this release writes. */
export const FORMAT = 2
/** The same, once records were evicted. An earlier release would take them for deleted. */
export const TIERED_FORMAT = 3

/** The part of a checkpoint that is about no single log. */
export type CheckpointHead = {
  /** The place where the journal goes on if none of its files is left. */
  readonly journal: JournalStart
  /**
   * Sequence of the oldest journal file that may have records that are in no segment. Left out: there is no
   * such file.
   */
  readonly oldestPart?: number
  /** The number of the next log. */
  readonly nextLog: number
}

/** `producers`: {@link packProducers}. */
export type SavedLog = LogState & { readonly producers?: readonly Buffer[] }

/** State of all partition logs, so that older journal files can be deleted. */
export type Checkpoint = CheckpointHead & {
  readonly format: number
  /** True: the folder is marked with {@link TIERED_FORMAT}. */
  readonly hasTiers?: boolean
  /** Grows from checkpoint to checkpoint. */
  readonly number: number
  readonly logs: readonly SavedLog[]
}

/** The two files that have the checkpoints. They are written one after the other, and one sound copy is enough. */
export const COPIES = ['checkpoint.a', 'checkpoint.b']

/** The records of a folder cannot be opened, and nothing in it was changed. */
export class UnreadableCheckpoint extends Error {
  override name = 'UnreadableCheckpoint'
}

/** No sound copy is left: each one is damaged or missing. */
export class DamagedCheckpoint extends UnreadableCheckpoint {
  override name = 'DamagedCheckpoint'

  constructor(path: string, state: 'damaged' | 'missing') {
    super(
      `${path}: this file and its copy are ${state}, and without it records would be lost unnoticed. Put back a copy of ` +
        'the file from this very folder, if there is one; else empty the folder, and let the other storage nodes fill it again.',
    )
  }
}

/** Reads a file; null: there is none. One in a bad sector counts as empty, and so as damaged. */
export function readCopy(disk: AsyncDisk, folder: string, name: string): Promise<Buffer | null> {
  return disk.readFile(join(folder, name)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EIO') throw error
    return Buffer.alloc(0)
  })
}
