import { assert } from '../../../shared/base/assert.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { BATCH_PREFIX } from '../../../shared/protocol/kafka/scheduled-record.ts'
import { type BatchState, stateOfKind, withState } from './own-records.ts'

/** A batch that may be in a partition of the target, or not. */
export type PendingBatch = {
  readonly partition: number
  /** Where its jobs lie in the schedule, in the order that they have in the batch. */
  readonly jobOffsets: readonly number[]
  /** Null: the level in force lets no batch be stored, and it is only in memory. */
  readonly state: BatchState | null
}

/** The batches of a schedule that are on their way, one for each partition at most. Their jobs go into no other batch. */
export class PendingBatches {
  /** By the partition. `offset`: of its own record. */
  readonly #batches = new Map<number, PendingBatch & { readonly offset: number }>()
  readonly #jobOffsets = new Set<number>()

  get all(): PendingBatch[] {
    return [...this.#batches.values()]
  }

  /** Of the records that name them. */
  get offsets(): number[] {
    return Array.from(this.#batches.values(), ({ offset }) => offset)
  }

  has(partition: number): boolean {
    return this.#batches.has(partition)
  }

  hasJob(offset: number): boolean {
    return this.#jobOffsets.has(offset)
  }

  add(batch: PendingBatch, offset: number): void {
    assert(!this.has(batch.partition), 'a partition gets its next batch when the last one is settled')
    this.#batches.set(batch.partition, { ...batch, offset })
    for (const jobOffset of batch.jobOffsets) this.#jobOffsets.add(jobOffset)
  }

  delete(partition: number): void {
    for (const offset of this.#batches.get(partition)?.jobOffsets ?? []) this.#jobOffsets.delete(offset)
    this.#batches.delete(partition)
  }

  /** Takes a record of the log whose key is that of a batch. */
  load(offset: number, record: KeyAndValue): void {
    const partition = Number(record.key!.subarray(BATCH_PREFIX.length).toString())
    this.delete(partition)
    const state = stateOfKind('batch', record)
    if (state === null || record.value === null) return
    let last = 0
    const jobOffsets = (JSON.parse(record.value.toString()) as number[]).map(distance => (last += distance))
    this.add({ partition, jobOffsets, state }, offset)
  }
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
  return withState({ key: batchKeyOf(partition), value: Buffer.from(JSON.stringify(distances)) }, state, true)
}
