import type { Topic } from '../../../shared/metadata/topic.ts'
import { partitionOfKey } from '../../../shared/protocol/kafka/partitioner.ts'
import { contentBytes, detached, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { Row } from '../../queues/table/status-table.ts'
import { isUnsent, type Status } from '../../queues/tracked/status.ts'
import { carryOut } from '../job-store/changes/steps.ts'
import { recordOfJob } from '../job-store/job-record.ts'
import type { Store } from '../job-store/store.ts'
import { type Outcome, RECORD_OVERHEAD } from '../schedule/batch-rules.ts'
import { idHash } from '../schedule/id-hash.ts'
import type { BatchState } from '../schedule/own-records.ts'
import { PendingBatches } from '../schedule/pending-batches.ts'
import type { TargetWriter } from '../schedule/target-writer.ts'
import { keyOf } from '../schedule/tracked-keys.ts'

const ROUND = { runs: 1_000, bytes: 900_000 }
/** Nobody can find such a batch, so its runs are sent again. */
const NAMELESS: Outcome = { kind: 'failed', message: 'it is not known whether the last jobs have arrived' }

/** A batch that may be in a partition of the queue, or not. */
type Batch = {
  readonly partition: number
  /** Null: release 0.6 has sent it without a name. */
  readonly state: BatchState | null
  readonly runs: readonly (readonly [id: string, run: string])[]
}
type Run = { readonly status: Status; readonly record: KeyAndValue }

/** Why runs are not sent; null: all are. */
export type SendError = string | null

/**
 * Brings the runs of tracked jobs to their queue, each once. As for delayed jobs, a batch is named in the schedule before it is sent,
 * and one that is in doubt is settled before its runs go into another. The name shares the commit of the jobs that it has.
 */
export class RecordSender {
  readonly #store: Store
  readonly #writer: TargetWriter
  /** A job stands there with the first half of its hash. */
  readonly #pending = new PendingBatches<Batch>(hashesOf)
  #isLoaded = false
  /** Their runs that count no more. */
  readonly #withdrawn = new Set<string>()
  /** 1 after a refusal that has named no record. */
  #runsMax = ROUND.runs

  constructor(store: Store, writer: TargetWriter) {
    this.#store = store
    this.#writer = writer
  }

  get hasBatches(): boolean {
    return this.#store.table.count('batches') > 0
  }

  withdraw(runs: readonly string[]): void {
    if (this.#pending.jobCount > 0) for (const run of runs) this.#withdrawn.add(run)
  }

  /** Sends what is ready, and the first `prioritized` of the jobs with a priority. */
  async round(prioritized: number): Promise<SendError> {
    const store = this.#store
    if (!this.#isLoaded) await this.#load()
    const target = this.#writer.targetNamed(store.queue)
    if (typeof target === 'string') return target
    const settling = this.#pending.all.map(async batch =>
      this.#end(
        batch,
        batch.state === null ? NAMELESS : await this.#writer.settle(target, batch.partition, batch.state),
      ),
    )
    const faults = settling.length === 0 ? [] : await Promise.all(settling)
    if (store.rules.isDirect) return faults.find(error => error !== null) ?? null

    const anyPartition = this.#writer.nextPartitionOf(target, this.#pending)
    const byPartition = Map.groupBy(await this.#nextRuns(target, prioritized), ({ record: { key } }) =>
      key === null ? anyPartition : partitionOfKey(key, target.rows.length),
    )
    faults.push(
      ...(await Promise.all(
        Array.from(byPartition, ([partition, runs]) => this.#send(target, partition, runs)),
      )),
    )
    return faults.find(error => error !== null) ?? null
  }

  async #load(): Promise<void> {
    const rows = this.#store.table.slice('batches')
    const batches = await Array.fromAsync(rows, row => this.#store.valueAt<Batch>(row))
    for (const batch of batches) if (batch !== undefined) this.#pending.add(batch)
    this.#isLoaded = true
  }

  async #nextRuns(target: Topic, prioritized: number): Promise<Run[]> {
    const store = this.#store
    const bytesMax = Math.min(ROUND.bytes, this.#writer.bytesMaxOf(target), store.schedule.batchBytesMax)
    const firstOf = (list: 'ready' | 'prioritized', count: number): Row[] =>
      store.table
        .slice(list, 0, count + this.#pending.jobCount)
        .filter(({ id }) => !this.#pending.hasJob(id[0]))
        .slice(0, count)
    const runs: Run[] = []
    let bytes = 0
    for (const row of [...firstOf('ready', this.#runsMax), ...firstOf('prioritized', prioritized)].slice(
      0,
      this.#runsMax,
    )) {
      const status = await store.statusAt(row)
      if (status === undefined) continue
      const data = await store.recordAt(status.dataAt)
      if (data === null) await this.#fail(status, 'its data was deleted from the schedule')
      else {
        const record = recordOfJob(status, detached(data))
        bytes += contentBytes(record) + RECORD_OVERHEAD
        if (runs.length > 0 && bytes > bytesMax / 2) break
        runs.push({ status, record })
      }
    }
    return runs
  }

  async #send(target: Topic, partition: number, all: readonly Run[]): Promise<SendError> {
    const store = this.#store
    if (this.#pending.has(partition))
      return `earlier jobs are on their way to partition ${partition} of ${target.name}`
    const name = await this.#writer.nameBatch(target, partition)
    if ('error' in name) return name.error
    const { state } = name

    const runs: Run[] = []
    const batch = await store.committed(
      () =>
        store.writeMany(async transaction => {
          for (const one of all)
            if (isToSend(await transaction.run(reading => reading.status(one.status.id)), one.status.run))
              runs.push(one)
          if (runs.length === 0 || store.rules.isDirect) return null
          const named: Batch = { partition, state, runs: runs.map(({ status }) => [status.id, status.run]) }
          transaction.setRow('batch', partition, named, { list: 'batches', sortKey: partition })
          this.#pending.add(named)
          return named
        }),
      named => named !== null,
    )
    if (batch === null) return null
    return this.#end(
      batch,
      await this.#writer.send(
        target,
        partition,
        runs.map(({ record }) => record),
        state,
      ),
    )
  }

  async #end(batch: Batch, outcome: Outcome): Promise<SendError> {
    const store = this.#store
    const { partition, runs } = batch
    if (outcome.kind === 'inDoubt') return outcome.message
    this.#runsMax =
      outcome.kind === 'refused' && outcome.reasons.size === 0 ? 1 : Math.min(ROUND.runs, 2 * this.#runsMax)
    // The batch is forgotten last, so a leader that lacks some of these statuses still knows it.
    await store.writeEach([...runs.entries(), null], (transaction, entry) => {
      if (entry === null) return transaction.deleteRow('batch', partition)
      const [i, [id, run]] = entry
      const status = transaction.status(id)
      const reason = outcome.kind === 'refused' ? outcome.reasons.get(i) : undefined
      const position =
        outcome.kind === 'delivered' ? { partition, offset: outcome.baseOffset + i } : undefined
      if (!isToSend(status, run))
        return (
          position &&
          this.#withdrawn.has(run) &&
          transaction.effects.add('followUp', { ...position, type: 'remove' })
        )
      if (position !== undefined) return carryOut(transaction, status, { type: 'sent', position })
      return (
        reason &&
        carryOut(transaction, status, { type: 'fail', reason: `${store.queue} refuses it: ${reason}` })
      )
    })
    this.#pending.delete(partition)
    if (this.#pending.jobCount === 0) this.#withdrawn.clear()
    return outcome.kind === 'failed' ? `${store.queue} does not take them now: ${outcome.message}` : null
  }

  #fail({ id, run }: Status, reason: string): Promise<void> {
    return this.#store.write(transaction => {
      const status = transaction.status(id)
      if (isToSend(status, run)) carryOut(transaction, status, { type: 'fail', reason })
    })
  }
}

/** A worker may begin a run before its sender has heard where it lies. */
function isToSend(status: Status | undefined, run: string): status is Status {
  return status?.run === run && isUnsent(status)
}

function hashesOf({ runs }: Batch): number[] {
  return runs.map(([id]) => idHash(keyOf('status', id))[0])
}
