import { assert } from '../../../shared/base/assert.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { BATCH_PREFIX } from '../../../shared/protocol/kafka/scheduled-record.ts'
import { type BatchState, stateOfKind, withState } from './own-records.ts'

/** A batch that may be in a partition of the target, or not. */
export type PendingBatch = {
  readonly partition: number
  /** Where its jobs lie in the queue log, in the order that they have in the batch. */
  readonly jobOffsets: readonly number[]
  /** Null: the level in force lets no batch be stored, and it is only in memory. */
  readonly state: BatchState | null
}

/** The batches that are on their way, one for each partition at most. Their jobs go into no other batch. */
export class PendingBatches<Batch extends { readonly partition: number }> {
  readonly #batches = new Map<number, Batch>()
  readonly #jobs = new Set<number>()
  readonly #jobsOf: (batch: Batch) => readonly number[]

  /** `jobsOf` returns a number for each job of a batch. */
  constructor(jobsOf: (batch: Batch) => readonly number[]) {
    this.#jobsOf = jobsOf
  }

  get all(): Batch[] {
    return [...this.#batches.values()]
  }

  get jobCount(): number {
    return this.#jobs.size
  }

  has(partition: number): boolean {
    return this.#batches.has(partition)
  }

  hasJob(job: number): boolean {
    return this.#jobs.has(job)
  }

  add(batch: Batch): void {
    assert(!this.has(batch.partition), 'a partition gets its next batch when the last one is settled')
    this.#batches.set(batch.partition, batch)
    for (const job of this.#jobsOf(batch)) this.#jobs.add(job)
  }

  delete(partition: number): void {
    const batch = this.#batches.get(partition)
    for (const job of batch === undefined ? [] : this.#jobsOf(batch)) this.#jobs.delete(job)
    this.#batches.delete(partition)
  }
}

/** `offset`: of the record that names it. */
export type NamedBatch = PendingBatch & { readonly offset: number }

/** Takes a record of the log whose key is that of a batch. */
export function loadBatch(pending: PendingBatches<NamedBatch>, offset: number, record: KeyAndValue): void {
  const partition = Number(record.key!.subarray(BATCH_PREFIX.length).toString())
  pending.delete(partition)
  const state = stateOfKind('batch', record)
  if (state === null || record.value === null) return
  let last = 0
  const jobOffsets = (JSON.parse(record.value.toString()) as number[]).map(distance => (last += distance))
  pending.add({ partition, jobOffsets, state, offset })
}

export function batchKeyOf(partition: number): Buffer {
  return Buffer.concat([BATCH_PREFIX, Buffer.from(`${partition}`)])
}

export function isBatchKey(key: Buffer): boolean {
  return key[0] === 0 && key.subarray(0, BATCH_PREFIX.length).equals(BATCH_PREFIX)
}

/** Its value has the distances between the offsets of the jobs. Most are 1. */
export function batchRecordOf({ partition, jobOffsets }: PendingBatch, state: BatchState): KeyAndValue {
  const distances = jobOffsets.map((offset, i) => offset - (jobOffsets[i - 1] ?? 0))
  return withState({ key: batchKeyOf(partition), value: Buffer.from(JSON.stringify(distances)) }, state)
}
