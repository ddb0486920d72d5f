import { FatalError } from 'dmq-wire/base/errors'

/** A part of the backup cannot be read, and no log is known to be damaged. All else goes on. */
export class Unreadable extends FatalError {}

/** The file is in an archive class of its bucket. It is not damaged, and cannot be read until it is brought back. */
export class Archived extends Unreadable {}

/** The names from `from` up to `to`, which is not among them. */
export type NameRange = { readonly from: string; readonly to: string }

/** A log file as the manifest counts it. */
export type CountedFile = { readonly name: string; readonly bytes: number }

/**
 * Where the files of a backup are kept. Names are relative to the backup and use `/`, such as `copy.json` and
 * `orders-0/00000000000000000000.log`.
 *
 * Methods throw `Later` for a failure that may pass, and other errors for one that will not. After {@link append},
 * {@link closeFile} or {@link sync} has thrown, the caller takes everything since the last sync for lost, and begins those
 * files again. Calls for different files may overlap; none overlaps with {@link sync}.
 */
export interface BackupStore {
  /** False: the store has closed this file of so many bytes for good, so later batches go to a new one. */
  canAppend(name: string, bytes: number): boolean
  /** Returns the path or URL of a file, for messages. The empty name is the backup itself. */
  locate(name: string): string
  /**
   * Fills `target` from `position` on. Returns the bytes read, fewer only at the end of the file, or null if there is no
   * such file. Only bytes that have been synced are asked for.
   */
  read(name: string, position: number, target: Buffer): Promise<number | null>
  /**
   * Adds batches to the end of a file, which has `position` bytes. Position 0 opens a new file, in place of any other of
   * that name. The memory of the batches is used again as soon as this resolves.
   */
  append(name: string, position: number, batches: readonly Buffer[]): Promise<void>
  /** Nothing more is added to this file. It need not be durable before {@link sync}. Does nothing unless it is open. */
  closeFile(name: string): Promise<void>
  /** Makes everything durable that was appended. */
  sync(): Promise<void>
  /** Reads a small file. Returns null if there is none. */
  readFile(name: string): Promise<Buffer | null>
  /** Atomic, and durable when it resolves. For small files, and for a log file whose damage is mended. */
  replaceFile(name: string, bytes: Buffer): Promise<void>
  /** Returns the files and folders directly in a folder, without the folder's name. The empty name is the backup itself. */
  list(folder: string): Promise<string[]>
  /** Does nothing if there is no such file. */
  remove(name: string): Promise<void>
  /**
   * Called before a run appends to a partition, with all files of its folder that count. Anything else there was left by a
   * killed run, or is unknown to a manifest that was put back. The last file is left no longer than it counts.
   * `paged`: older files, which count too, and are too many to be looked at.
   */
  setStraysAside?(folder: string, counted: readonly CountedFile[], paged?: NameRange): Promise<void>
  /** Lets go of connections, temporary files and the lock. */
  close?(): Promise<void>
}

export function nullIfUnreadable(error: unknown): null {
  if (error instanceof Unreadable) return null
  throw error
}
