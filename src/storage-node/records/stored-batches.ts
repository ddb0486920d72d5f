import { join } from 'node:path'
import type { AsyncDisk, AsyncFile } from '../../shared/io/async-disk.ts'
import { readCheckpoint } from './checkpoint/read-checkpoint.ts'
import type { JournalEntry } from './journal/journal-entry.ts'
import { readJournal } from './journal/journal-recovery.ts'
import type { LogOwner } from './records-parts.ts'
import { isSegmentName } from './segments/segment.ts'
import { readBatches } from './segments/segment-file.ts'

const READ_BYTES = 1024 * 1024

/** A batch in a file. `position` is null in the journal. `batch` is null where no batch begins: the rest of the file cannot be read. */
export type StoredBatch = LogOwner & {
  readonly path: string
  readonly position: number | null
  readonly batch: Buffer | null
}

/**
 * Every batch that a stopped storage node has on its disk. Segments come first, then the journal, which may repeat batches of segments.
 * `wants` chooses the logs. The disk is only read.
 */
export async function* storedBatches(
  disk: AsyncDisk,
  folder: string,
  wants: (owner: LogOwner) => boolean,
): AsyncGenerator<StoredBatch> {
  const logs = join(folder, 'logs')
  for (const name of await disk.list(logs)) {
    const owner = ownerOf(name)
    if (owner === null || !wants(owner)) continue
    for (const file of (await disk.list(join(logs, name))).filter(isSegmentName))
      yield* segmentBatches(disk, join(logs, name, file), owner)
  }
  yield* journalBatches(disk, folder, wants)
}

async function* segmentBatches(disk: AsyncDisk, path: string, owner: LogOwner): AsyncGenerator<StoredBatch> {
  const file = await disk.open(path, 'existing')
  try {
    yield* batchesOf(file, path, owner)
  } finally {
    await file.close()
  }
}

async function* batchesOf(file: AsyncFile, path: string, owner: LogOwner): AsyncGenerator<StoredBatch> {
  const size = await file.size()
  for (let position = 0; position < size;) {
    const batches = await readBatches(file, position, size, READ_BYTES)
    if (batches.length === 0) return yield { ...owner, path, position, batch: null }
    for (const batch of batches) {
      yield { ...owner, path, position, batch }
      position += batch.length
    }
  }
}

async function* journalBatches(
  disk: AsyncDisk,
  folder: string,
  wants: (owner: LogOwner) => boolean,
): AsyncGenerator<StoredBatch> {
  const checkpoint = await readCheckpoint(disk, folder)
  if (checkpoint === null) return

  const path = join(folder, 'journal')
  const { frames } = await readJournal(disk, path, checkpoint.journal, { format: checkpoint.format })
  const owners = new Map<number, LogOwner>(checkpoint.logs.map(log => [log.log, log]))

  for (const { entries } of frames)
    for (const entry of entries) {
      follow(owners, entry)
      const owner = owners.get(entry.log)
      if (entry.kind !== 'batch' || owner === undefined || !wants(owner)) continue
      const { topicId, partition } = owner
      yield { topicId, partition, path, position: null, batch: entry.batch }
    }
}

/** Keeps track of the numbers of logs: a log gets a new one when it is created, and each time it is truncated. */
function follow(owners: Map<number, LogOwner>, entry: JournalEntry): void {
  if (entry.kind === 'create') owners.set(entry.log, entry)
  const owner = entry.kind === 'truncate' ? owners.get(entry.previousLog) : undefined
  if (owner !== undefined) owners.set(entry.log, owner)
}

/** The partition of a log, from the name of its folder: `<topic id>-<partition>.<number>`. Null: it is no such folder. */
function ownerOf(folderName: string): LogOwner | null {
  const [, topicId, partition] = /^(.{36})-(\d+)\.\d+$/.exec(folderName) ?? []
  return topicId === undefined ? null : { topicId, partition: Number(partition) }
}
