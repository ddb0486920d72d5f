import assert from 'node:assert/strict'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import type { Clock } from '../../../../src/shared/io/clock.ts'
import { lastOffsetOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { Records } from '../../../../src/storage-node/records/records.ts'
import type { RecordsOptions } from '../../../../src/storage-node/records/records-parts.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import type { MemoryDisk } from '../../../harness/disks/memory-disk.ts'

/** Options so small that a few batches fill a part of the journal, or a segment. */
export const SMALL = {
  folder: '/data',
  partBytesMin: 4 * 1024,
  partBytesMax: 4 * 1024,
  segmentBytes: 3 * 1024,
}

export type Opened = {
  readonly records: Records
  readonly damage: string[]
  /** Partitions that may lack records. Null: any partition may, or none if no damage was reported. */
  readonly lost: readonly string[] | null
  readonly failures: unknown[]
  /** Errors for which writing has waited. */
  readonly waits: unknown[]
  /** Paths of the indexes that were made again. */
  readonly rebuilt: string[]
  /** Epoch milliseconds; a test may change them. */
  readonly time: { now: number }
}

export function openRecords(disk: MemoryDisk, options: RecordsOptions = SMALL): Promise<Opened> {
  return openRecordsOn(asyncDisk(disk), options)
}

/** Time stands still, and each timer fires in the next turn. */
const HASTY: Timing = {
  monotonic: () => 0,
  timer: (_, callback) => {
    const turn = setImmediate(callback)
    return { cancel: () => clearImmediate(turn) }
  },
}
type Timing = Pick<Clock, 'monotonic' | 'timer'>

export async function openRecordsOn(
  disk: AsyncDisk,
  options: RecordsOptions,
  timing = HASTY,
): Promise<Opened> {
  const damage: string[] = []
  const failures: unknown[] = []
  const waits: unknown[] = []
  const rebuilt: string[] = []
  const time = { now: 1_000_000 }
  let lost: string[] | null = []

  const records = await Records.open(options, {
    disk,
    salt: 17,
    clock: {
      afterPending: callback => void setImmediate(callback),
      epoch: () => time.now,
      monotonic: () => timing.monotonic(),
      timer: (delayMs, callback) => timing.timer(delayMs, callback),
    },
    events: {
      damaged: text => damage.push(text),
      lost: logs => {
        lost = logs === null ? null : logs.map(({ topicId, partition }) => `${topicId}-${partition}`)
      },
      indexLost: path => rebuilt.push(path),
      waits: error => waits.push(error),
      failed: error => failures.push(error),
    },
  })

  return { records, damage, lost, failures, waits, rebuilt, time }
}

/** Resolves when everything that was appended to the log is durable. */
export function durable(log: PartitionLog): Promise<void> {
  const before = log.onDurable
  return new Promise(resolve => {
    const look = (): void => {
      if (log.durableEnd < log.end) return
      log.onDurable = before
      resolve()
    }
    log.onDurable = () => {
      before()
      look()
    }
    look()
  })
}

/** Returns all batches of a log, read as a consumer reads them: some at a time, each time from the offset after the last one. */
export async function contentOf(log: PartitionLog, bytesMax = 500): Promise<Buffer[]> {
  const content: Buffer[] = []
  for (let offset = log.start; offset < log.end;) {
    const batches = await log.read(offset, bytesMax)
    assert.ok(batches.length > 0, `nothing is read at ${offset} of ${log.end}`)
    content.push(...batches)
    offset = lastOffsetOf(batches.at(-1)!) + 1
  }
  return content
}

export function logOf(records: Records, topicId: string, partition = 0): PartitionLog {
  for (const log of records.logs) if (log.topicId === topicId && log.partition === partition) return log
  assert.fail(`there is no log of ${topicId}-${partition}`)
}

/** Returns the paths of all files below a folder. */
export function filesIn(disk: MemoryDisk, folder = '/data'): string[] {
  return disk.list(folder).flatMap(name => {
    const path = `${folder}/${name}`
    return /^(logs|journal)$|-\d+\.\d+$/.test(name) ? filesIn(disk, path) : [path]
  })
}

/** Lets a minute pass, so that a checkpoint is written. */
export async function checkpoint({ records, time }: Opened): Promise<void> {
  time.now += 60_000
  await records.runDueWork()
}
