import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import type { AsyncDisk } from '../../shared/io/async-disk.ts'
import type { Disk } from '../../shared/io/disk.ts'
import { LockFile } from '../../shared/io/lock-file.ts'
import { decompressed } from '../../shared/protocol/kafka/compression.ts'
import {
  codecOf,
  headerOf,
  isControl,
  isSound,
  isTransactional,
} from '../../shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../shared/protocol/kafka/records.ts'
import { readCopy } from '../../storage-node/node/copy/copy-file.ts'
import type { LogOwner } from '../../storage-node/records/records-parts.ts'
import { type StoredBatch, storedBatches } from '../../storage-node/records/stored-batches.ts'

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

export type RecordsDump = {
  /** The data directory of a stopped storage node. */
  readonly folder: string
  /** One partition, such as `orders-0`; null: all. */
  readonly partition: string | null
  /** Also tells keys, values and headers. */
  readonly withRecords: boolean
}

/** Calls `tell` for each batch in the partition logs of a stopped storage node. */
export async function dumpRecords(
  { disk, asyncDisk }: { readonly disk: Disk; readonly asyncDisk: AsyncDisk },
  { folder, partition, withRecords }: RecordsDump,
  tell: (line: object) => void,
): Promise<void> {
  const lock = LockFile.acquire(disk, folder)
  try {
    const topicOf = await topicNames(disk, folder)
    const nameOf = (log: LogOwner): string => `${topicOf(log.topicId)}-${log.partition}`
    const known = new Set<string>()
    const wants = (log: LogOwner): boolean => {
      known.add(nameOf(log))
      return partition === null || nameOf(log) === partition
    }

    for await (const stored of storedBatches(asyncDisk, join(folder, 'records'), wants))
      tell({ partition: nameOf(stored), ...(await batchLine(stored, withRecords)) })

    if (partition !== null && !known.has(partition))
      throw new FatalError(
        `${folder}: has nothing of ${partition}. It has ${[...known].sort().join(', ') || 'no partitions'}. Topics that are missing in the node's copy of the metadata are named by their ids`,
      )
  } finally {
    lock.release()
  }
}

/** Topic names, from the node's copy of the metadata. A topic that is missing there is named by its id. */
async function topicNames(disk: Disk, folder: string): Promise<(topicId: string) => string> {
  const copy = await readCopy(disk, join(folder, 'metadata-copy'), async () => {}).catch(() => null)
  return topicId => copy?.image.topicById(topicId)?.name ?? topicId
}

export async function batchLine(
  { path, position, batch }: Pick<StoredBatch, 'path' | 'position' | 'batch'>,
  withRecords: boolean,
): Promise<object> {
  const place = { path, ...(position === null ? {} : { position }) }
  if (batch === null)
    return { ...place, damaged: 'no batch begins here, and the rest of this file cannot be read' }
  if (!isSound(batch)) return { ...place, damaged: 'the checksum of this batch is wrong' }
  const line = {
    ...place,
    ...headerOf(batch),
    codec: CODECS[codecOf(batch)],
    isTransactional: isTransactional(batch),
    isControl: isControl(batch),
  }
  return withRecords ? { ...line, records: await contentOf(batch) } : line
}

async function contentOf(batch: Buffer): Promise<object[]> {
  return recordsIn(await decompressed(batch)).map(({ offset, timestamp, key, value, headers }) => ({
    offset,
    timestamp,
    key: textOf(key),
    value: textOf(value),
    headers: headers.map(header => [header.name, textOf(header.value)]),
  }))
}

function textOf(bytes: Buffer | null): string | null {
  return bytes?.toString() ?? null
}
