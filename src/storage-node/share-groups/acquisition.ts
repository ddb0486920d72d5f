import { after, type Soon } from 'dmq-wire/base/soon'
import { crc32c } from '../../shared/protocol/kafka/crc32c.ts'
import { murmur2 } from '../../shared/protocol/kafka/partitioner.ts'
import { detached, type ReadRecord } from '../../shared/protocol/kafka/records.ts'
import type { LockedSuspects } from '../attempts/suspects.ts'
import type { BucketWait } from '../delivery/bucket-wait.ts'
import type { Piece, RecordReader } from '../delivery/record-reader.ts'
import type { AcquiredJob, LockOwner } from '../shares/job.ts'
import { Grant } from '../shares/share-partition.ts'
import type { SharePartitionLeader } from './share-partition-leader.ts'

/** An acquisition ends after so many reads: a long run of aborted records must not hold up its node. */
const READS_MAX = 64
/** It ends after it has unpacked this much too: its records keep their whole batches in memory. */
const UNPACKED_BYTES_MAX = 8 * 1024 * 1024

export type Demand = {
  readonly owner: LockOwner
  /** Those that the worker holds in all partitions. */
  readonly suspects: LockedSuspects
  readonly max: number
  /** The first record, or the first batch, comes whatever its size. */
  readonly bytesMax: number
  /**
   * `batches`: closed batches, and the last one is acquired to its end. `exact`: the same, but not more than `max` records are
   * acquired.
   */
  readonly form: 'batches' | 'exact'
  /** Waits a little for the first record, if that is in the bucket. Left out: the worker has jobs already. */
  readonly waitForBucket?: BucketWait | undefined
}

export type LockedRecord = {
  readonly offset: number
  readonly job: AcquiredJob
  readonly batch: Buffer
}

export type Acquisition = {
  /** In the order of their offsets. */
  readonly jobs: readonly LockedRecord[]
  readonly bytes: number
  /** Those that the worker holds now. */
  readonly suspects: LockedSuspects
  /** True: it has ended at records that cannot be read. They wait for their repair, or for the bucket. */
  readonly isDamaged: boolean
}

/** Returns 52 bits that stand for a key; 0: there is none. Keys with one hash only wait for each other without need. */
export function keyHash(key: Buffer | null | undefined): number {
  return key === null || key === undefined ? 0 : crc32c(key) * 2 ** 20 + (murmur2(key) >>> 12) || 1
}

/** Locks the next records of a share partition. Nobody may hear of them before the share has committed. */
export function acquire(share: SharePartitionLeader, demand: Demand): Soon<Acquisition> {
  share.applyLimits()
  return new Acquirer(share, demand).run()
}

/** `skipGap`: the piece has no records for the group. `skipRemoved`: an operator has removed the job. `decompress`: its batch must be opened first. */
type Step = 'finish' | 'read' | 'skipGap' | 'skipRemoved' | 'decompress' | 'lock'

class Acquirer {
  readonly #share: SharePartitionLeader
  readonly #source: RecordReader
  readonly #demand: Demand
  readonly #grant: Grant
  readonly #jobs = new Map<number, LockedRecord>()
  /** The piece of the log that has the next offset, and the last one from which a record was locked. */
  #piece: Piece | undefined
  #lockedPiece: Piece | undefined
  #bytes = 0
  #reads = 0
  #unpackedBytes = 0
  #isDamaged = false
  #isFull = false
  #now: number

  constructor(share: SharePartitionLeader, demand: Demand) {
    this.#share = share
    this.#source = share.source
    this.#demand = demand
    this.#now = share.now
    const { name, isSession, lockMs, request, call } = demand.owner
    this.#grant = new Grant({ name, isSession, lockMs, request, call, since: this.#now }, demand.suspects)
  }

  run(): Soon<Acquisition> {
    const { partition } = this.#share
    // Others go on during each wait, so the next offset is asked for again after it.
    for (;;) {
      const offset = partition.nextFor(this.#grant.suspects)
      const step = this.#stepAt(offset)
      let waiting: Soon<void> | undefined
      if (step === 'finish') return this.#finish()
      if (step === 'read') waiting = this.#read(offset)
      else if (step === 'skipGap') partition.skip(offset, this.#piece!.end, this.#piece!.isDeleted)
      else if (step === 'skipRemoved') partition.skip(offset, offset + 1, false)
      else if (step === 'decompress') waiting = this.#decompress(this.#piece!)
      else this.#lock(offset, this.#piece!)
      if (waiting !== undefined) return waiting.then(() => this.run())
    }
  }

  #stepAt(offset: number): Step {
    const share = this.#share
    const mayGoOn = !this.#isFull && !this.#isDamaged && share.isDelivering && this.#source === share.source
    const isNew = offset >= share.partition.state.progress.nextOffset
    if (!mayGoOn || offset >= this.#source.end) return 'finish'
    if (offset === share.partition.state.progress.removed[0]) return 'skipRemoved'
    const last = this.#piece
    const isSamePiece =
      last !== undefined && offset >= Math.max(last.first, share.log.start) && offset < last.end
    const endsBatch = this.#demand.form === 'batches' && isSamePiece && last === this.#lockedPiece
    if (this.#jobs.size >= this.#demand.max && !endsBatch) return 'finish'

    const piece = isSamePiece
      ? last
      : (this.#source.known(offset, true) ?? (isNew ? this.#source.fromMemory(offset) : undefined))
    this.#piece = piece
    if (piece === undefined) return this.#reads < READS_MAX ? 'read' : 'finish'
    if (piece.batch === null) return 'skipGap'
    if (!this.#needsRecords || piece.opened !== undefined) return 'lock'
    return this.#unpackedBytes < UNPACKED_BYTES_MAX ? 'decompress' : 'finish'
  }

  get #needsRecords(): boolean {
    return this.#share.partition.rules.runningPerKey > 0
  }

  async #read(offset: number): Promise<void> {
    this.#reads += 1
    const isNew = offset >= this.#share.partition.state.progress.nextOffset
    const found = await this.#source.readNow(offset, isNew ? 'sequential' : 'scattered', true)
    this.#isDamaged = found === null
    if (found !== null && 'loaded' in found) {
      this.#piece = undefined
      const back = this.#share.passOver(offset, found.loaded)
      if (this.#reads === 1 && this.#jobs.size === 0) await this.#demand.waitForBucket?.(back, found.waitMs)
    } else this.#piece = found ?? undefined
    this.#now = this.#share.now
  }

  #decompress(piece: Piece): Soon<void> {
    return after(this.#source.open(piece), ({ bytes, fault }) => {
      this.#unpackedBytes += fault === null ? bytes : UNPACKED_BYTES_MAX
      this.#now = this.#share.now
    })
  }

  #lock(offset: number, piece: Piece): void {
    const { partition } = this.#share
    const { bytesMax } = this.#demand
    const opened = this.#needsRecords ? piece.opened! : null
    const record = opened?.recordAt(offset) ?? null
    const isCompactedAway = record === null && opened?.fault === null
    if (isCompactedAway) return partition.skip(offset, offset + 1, true)

    const size = piece === this.#lockedPiece ? 0 : piece.batch!.length
    this.#isFull = this.#jobs.size > 0 && size > 0 && this.#bytes + size > bytesMax
    if (this.#isFull) return

    const job = partition.acquire(
      offset,
      partition.rules.runningPerKey > 0 ? keyHash(record?.key) : 0,
      this.#grant,
      this.#now,
    )
    if (job === 'blocked') return
    this.#jobs.set(offset, { offset, job, batch: piece.batch! })
    this.#bytes += size
    this.#lockedPiece = piece
  }

  #finish(): Acquisition {
    const share = this.#share
    if (this.#isDamaged) share.restAfterDamage()
    share.changed()
    // A lock may have ended during a wait.
    const held = [...this.#jobs.values()].filter(({ offset, job }) => {
      const now = share.partition.state.jobs.get(offset)
      return now?.state === 'acquired' && now.owner === job.owner
    })
    return {
      jobs: held.sort((a, b) => a.offset - b.offset),
      bytes: this.#bytes,
      suspects: this.#grant.suspects,
      isDamaged: this.#isDamaged,
    }
  }
}

/** Reads one record of a share partition. A text says why there is none; null: it cannot be read now. */
export async function recordOf(
  { source }: SharePartitionLeader,
  offset: number,
): Promise<ReadRecord | string | null> {
  const piece = source.known(offset) ?? (await source.read(offset, 'scattered'))
  if (piece === null) return null
  const opened = piece.batch === null ? null : (piece.opened ?? (await source.open(piece)))
  const record = opened?.recordAt(offset) ?? null
  return record === null ? (opened?.fault ?? 'the record was deleted') : detached(record)
}
