import { crc32c } from '../../shared/protocol/kafka/crc32c.ts'
import { murmur2 } from '../../shared/protocol/kafka/partitioner.ts'
import { contentBytes, detached, type ReadRecord } from '../../shared/protocol/kafka/records.ts'
import type { Hold, Job } from '../queues/job.ts'
import { Grant } from '../queues/share-partition.ts'
import type { Piece } from './job-source.ts'
import type { LedShare } from './led-share.ts'

/** Bytes that are read at a time for new records, and for one that comes again. */
const NEW_BYTES = 256 * 1024
const AGAIN_BYTES = 32 * 1024
/** An acquisition ends after so many reads: a long run of aborted records must not hold up its node. */
const READS_MAX = 64
/** It ends after it has unpacked this much too: its records keep their whole batches in memory. */
const UNPACKED_BYTES_MAX = 8 * 1024 * 1024
/** The longest record that goes to a worker over HTTP. Nodes pass no longer messages to each other. */
const RECORD_BYTES_MAX = 16 * 1024 * 1024

export type Demand = {
  readonly hold: Hold
  readonly max: number
  /** The first record, or the first batch, comes whatever its size. */
  readonly bytesMax: number
  /**
   * `batches`: closed batches, and the last one is acquired to its end. `exact`: the same, but not more than `max` records are
   * acquired. `records`: at most `max` records, each by itself.
   */
  readonly form: 'batches' | 'exact' | 'records'
}

export type AcquiredJob = {
  readonly offset: number
  readonly job: Job
  readonly batch: Buffer
  /** Set in the form `records`. */
  readonly record: ReadRecord | null
}

export type Acquisition = {
  /** In the order of their offsets. */
  readonly jobs: readonly AcquiredJob[]
  readonly bytes: number
  /** True: it has ended at records that cannot be read. They wait for their repair. */
  readonly isDamaged: boolean
}

/** Returns 52 bits that stand for a key; 0: there is none. Keys with one hash only wait for each other without need. */
export function keyHash(key: Buffer | null | undefined): number {
  return key === null || key === undefined ? 0 : crc32c(key) * 2 ** 20 + (murmur2(key) >>> 12) || 1
}

/** Locks the next records of a share partition. Nobody may hear of them before the share has committed. */
export async function acquire(share: LedShare, { hold, max, bytesMax, form }: Demand): Promise<Acquisition> {
  const { partition } = share
  const grant = new Grant(hold)
  const jobs = new Map<number, AcquiredJob>()
  let [bytes, reads, unpacked, isDamaged, now] = [0, 0, 0, false, share.now]
  let [piece, counted]: (Piece | undefined)[] = []
  const { source } = share

  // Others go on during each wait, so the next offset is asked for again after it.
  while (share.isDelivering && source === share.source) {
    const offset = partition.nextFor(hold)
    if (offset >= source.end) break
    const isSamePiece =
      piece !== undefined && offset >= Math.max(piece.first, share.held.start) && offset < piece.end
    const goesAlone = partition.goesAlone(offset)
    const isWanted = jobs.size < max || (form === 'batches' && isSamePiece && piece === counted)
    if (!isWanted || (goesAlone && jobs.size > 0)) break

    if (!isSamePiece) piece = source.known(offset)
    if (piece === undefined) {
      if (++reads > READS_MAX) break
      const isNew = offset >= partition.state.progress.next
      piece = (await source.read(offset, isNew ? NEW_BYTES : AGAIN_BYTES)) ?? undefined
      isDamaged = piece === undefined
      if (isDamaged) break
      now = share.now
      continue
    }
    const { batch, opened } = piece
    if (batch === null) {
      partition.skip(offset, piece.end, piece.isDeleted)
      continue
    }
    const isOpened = form === 'records' || partition.rules.isOrdered
    if (isOpened && opened === undefined) {
      if (unpacked >= UNPACKED_BYTES_MAX) break
      const { bytes: openedBytes, fault } = await source.open(piece)
      unpacked += fault === null ? openedBytes : UNPACKED_BYTES_MAX
      now = share.now
      continue
    }

    const record = isOpened ? opened!.recordAt(offset) : null
    if (isOpened && record === null && opened!.fault === null) {
      partition.skip(offset, offset + 1, true)
      continue
    }
    const size = form === 'records' ? contentBytes(record ?? EMPTY) : piece === counted ? 0 : batch.length
    if (jobs.size > 0 && size > 0 && bytes + size > bytesMax) break

    const job = partition.acquire(offset, partition.rules.isOrdered ? keyHash(record?.key) : 0, grant, now)
    if (job === null) continue
    if (form === 'records' && (record === null || size > RECORD_BYTES_MAX)) {
      const why = opened!.fault ?? `it has ${size} bytes, and the limit is ${RECORD_BYTES_MAX}`
      partition.settle(
        offset,
        { type: 'reject', reason: `the record cannot be delivered over HTTP: ${why}` },
        now,
      )
      continue
    }
    jobs.set(offset, { offset, job, batch, record })
    bytes += size
    counted = piece
    if (goesAlone) break
  }

  if (isDamaged) share.restAfterDamage()
  share.changed()
  // A lock may have ended during a wait.
  const held = [...jobs.values()].filter(
    ({ offset, job }) => partition.state.jobs.get(offset)?.hold === job.hold,
  )
  return { jobs: held.sort((a, b) => a.offset - b.offset), bytes, isDamaged }
}

const EMPTY = { key: null, value: null }

/** Reads one record of a share partition. A text says why there is none; null: it cannot be read now. */
export async function recordOf({ source }: LedShare, offset: number): Promise<ReadRecord | string | null> {
  const piece = source.known(offset) ?? (await source.read(offset, AGAIN_BYTES))
  if (piece === null) return null
  const opened = piece.batch === null ? null : (piece.opened ?? (await source.open(piece)))
  const record = opened?.recordAt(offset) ?? null
  return record === null ? (opened?.fault ?? 'the record was deleted') : detached(record)
}
