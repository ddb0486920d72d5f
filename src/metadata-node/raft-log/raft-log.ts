/**
 * Entry point of this module: a durable sequence of numbered records, and beside it one small state of which the newest
 * version counts. The log knows neither terms nor offsets: it keeps bytes, and tells whether they are the same bytes.
 *
 * It reports and reads only durable data: a truncation or append under way does not show before its promise resolves.
 */
export interface Log {
  /** Index of the first record that can be read: 1 + the last index that was dropped from the front. */
  readonly firstIndex: number
  /** 0 while the log is empty. */
  readonly lastIndex: number
  readonly state: Buffer | null
  /**
   * Truncates, appends and replaces the state, durable as one when the promise resolves: after a crash before that,
   * all of it is there or nothing. Appends complete in order. The buffers must not change before that.
   * Batches that arrive while a write is under way go to disk together, as the next write (group commit). The first failed
   * write or sync rejects this and every later append: the log accepts nothing more.
   */
  append(batch: Batch): Promise<void>
  /** Records from `from` to `to`: at least one, then while they fit in `bytesMax`. Throws {@link DamagedLog}. */
  read(from: number, to: number, bytesMax: number): Buffer[]
  /**
   * Deletes records before `index`. Records that share a file with later ones stay. Resolves when the others are gone for
   * good; a crash before that leaves some of them, never a gap.
   */
  dropBefore(index: number): Promise<void>
  /** Waits for what is under way, then releases everything. */
  close(): Promise<void>
}

export type Batch = {
  /** Deletes all records; the next one gets the index after this one; null = deletes none. Done before the rest. */
  readonly resetTo: number | null
  /** Deletes records from this index on; null = none. An index after the end deletes nothing. */
  readonly truncateFrom: number | null
  /** Index of the first record; must follow the last one that is left. */
  readonly firstIndex: number
  readonly records: readonly Buffer[]
  /** Null leaves the state as it was. */
  readonly state: Buffer | null
}

/** The log on disk is not what was written. Starting on it could lose acknowledged data, so nothing starts on it. */
export class DamagedLog extends Error {
  override name = 'DamagedLog'
}

/**
 * Advice for an operator whose log cannot be used. An older copy of the folder is no remedy: it lacks votes that the node has given
 * since, and entries that it has acknowledged. With such a copy the quorum can lose what it acknowledged.
 */
export const START_OVER =
  'Do not put back an older copy, nor delete parts of it. While a majority of the metadata nodes runs, the cluster goes on without this ' +
  'node: remove it (dmq quorum remove), empty its data directory, and add it again (dmq quorum add). Where there is no majority, see ' +
  '"A lost majority" in docs/operating/metadata-recovery.md.'
