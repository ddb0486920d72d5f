import { backoffMs } from 'dmq-wire/base/backoff'
import type { CheckedEvent } from 'dmq-wire/rest/durable-schemas'
import type { OutboxCounts } from 'dmq-wire/rest/queue-view-schemas'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { partitionOfKey } from '../../../shared/protocol/kafka/partitioner.ts'
import { contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { placingKeyIn } from '../../broker/placing-key.ts'
import { type TargetParts, TargetWriter } from '../../delayed-records/target-writer.ts'
import type { BackgroundTask } from '../log/background-task.ts'
import { batchesOf, type Outcome } from '../log/batch-rules.ts'
import type { BatchState } from '../log/own-records.ts'
import { sequenceOf } from '../rules/table/turn.ts'
import { countEventsFor, eventRowsFor, recordOfEvent, topicHashesIn } from '../store/durable/event-rows.ts'
import type { Store } from '../store/store.ts'
import type { Transaction, Written } from '../store/transaction.ts'

/** A round costs two commits, so the events of this time share one. */
const ROUND_MS = 5
/** Consumers fetch a megabyte of a partition at a time. */
const ROUND = { events: 2_000, bytes: 4 * 1024 * 1024, batchBytes: 900_000 }
const RETRY_MS = { first: 20, max: 2_000 }
/** A change of leaders is over by then, and is not worth a finding. */
const STUCK_MS = 10_000
const STUCK_NAMED = 10

type Event = { readonly sequence: number; readonly record: KeyAndValue; readonly placedBy: Buffer | null }
/** It may be in its partition, or not. `sequences` name its events. */
type Batch = { readonly partition: number; readonly state: BatchState; readonly sequences: readonly number[] }
type StoredBatches = { readonly batches: readonly Batch[] }

/** Writes the events that the jobs of a queue have published. Each topic has its own rounds, so one that is away holds up no other. */
export class EventOutbox {
  readonly #store: Store
  readonly #writer: TargetWriter
  readonly #topics = new Map<number, TopicOutbox>()

  constructor(store: Store, target: TargetParts) {
    this.#store = store
    this.#writer = new TargetWriter(store.broker, target)
    for (const topicHash of topicHashesIn(store.table)) this.#wake(topicHash)
  }

  /** Called after each transaction. */
  written({ effects }: Written): void {
    for (const topicHash of new Set(effects.of('published'))) this.#wake(topicHash)
  }

  #wake(topicHash: number): void {
    this.#topics
      .getOrInsertComputed(topicHash, () => new TopicOutbox(this.#store, this.#writer, topicHash))
      .wake()
  }

  /** Undefined: all are written. */
  get counts(): OutboxCounts | undefined {
    const count = this.#store.table.count('outbox')
    if (count === 0) return undefined
    return {
      count,
      stuck: [...this.#topics.values()].flatMap(({ stuck }) => stuck ?? []).slice(0, STUCK_NAMED),
    }
  }
}

/**
 * A round takes three steps: commit a row that names one batch for each partition, append those batches, and delete their events. A batch
 * that has not got to the last step is settled before any other is named, also by the next leader. So each event arrives once, and in its order.
 */
class TopicOutbox {
  readonly #store: Store
  readonly #writer: TargetWriter
  readonly #topicHash: number
  readonly #task: BackgroundTask
  #topic: string | undefined
  #failure: { readonly reason: string; readonly since: number; readonly count: number } | null = null

  constructor(store: Store, writer: TargetWriter, topicHash: number) {
    this.#store = store
    this.#writer = writer
    this.#topicHash = topicHash
    this.#task = store.task(store.broker.clock, () => this.#run())
  }

  wake(): void {
    if (this.#failure === null) this.#task.runWithin(ROUND_MS)
  }

  get #count(): number {
    return countEventsFor(this.#store.table, this.#topicHash)
  }

  get stuck(): OutboxCounts['stuck'][number] | null {
    const failure = this.#failure
    const { clock, clusterView } = this.#store.broker
    const topic = this.#topic!
    if (failure === null) return null
    const isLasting =
      clock.monotonic() - failure.since >= STUCK_MS || clusterView.image.topic(topic) === undefined
    return isLasting ? { topic, count: this.#count, reason: failure.reason } : null
  }

  async #run(): Promise<number> {
    const reason = await this.#round()
    const { since = this.#store.broker.clock.monotonic(), count = 0 } = this.#failure ?? {}
    this.#failure = reason === null ? null : { reason, since, count: count + 1 }
    if (reason !== null) return backoffMs(RETRY_MS, count)
    return this.#count > 0 ? ROUND_MS : Number.POSITIVE_INFINITY
  }

  /** Resolves with why some events are not written; null: there is no such reason. */
  async #round(): Promise<string | null> {
    const store = this.#store
    const [first] = eventRowsFor(store.table, this.#topicHash, 1)
    this.#topic ??= (await store.valueAt<CheckedEvent>(first, 'outboxEvent'))?.topic
    if (first === undefined || this.#topic === undefined) return null
    const target = this.#writer.targetNamed(this.#topic)
    if (typeof target === 'string') return target
    const inDoubt = await store.read(reader => reader.row<StoredBatches>('outboxBatches', this.#topicHash))
    if (inDoubt === undefined) return this.#writeNext(target)
    const { batches } = inDoubt
    const outcomes = await Promise.all(
      batches.map(({ partition, state }) => this.#writer.settle(target, partition, state)),
    )
    await this.#end(batches, outcomes)
    return outcomes.find(outcome => outcome.kind === 'inDoubt')?.message ?? null
  }

  async #writeNext(target: Topic): Promise<string | null> {
    const store = this.#store
    const writer = this.#writer
    const anyPartition = writer.nextPartitionOf(target, new Set())
    const placingKey = placingKeyIn(store.broker.clusterView.image, target.name)
    const byPartition = Map.groupBy(await this.#nextEvents(), ({ record, placedBy }) => {
      const key = placedBy ?? placingKey(record)
      return key === null ? anyPartition : partitionOfKey(key, target.rows.length)
    })
    const bytesMax = Math.min(ROUND.batchBytes, writer.bytesMaxOf(target))
    const named: (Omit<Batch, 'sequences'> & { readonly events: Event[] })[] = []
    const reasons: string[] = []
    await Promise.all(
      Array.from(byPartition, async ([partition, all]) => {
        const name = await writer.nameBatch(target, partition)
        if ('error' in name) reasons.push(name.error)
        else named.push({ partition, ...name, events: batchesOf(all, bytesMax, ({ record }) => record)[0]! })
      }),
    )
    if (named.length === 0) return reasons[0] ?? null

    const batches = named.map(({ events, ...batch }) => ({
      ...batch,
      sequences: events.map(({ sequence }) => sequence),
    }))
    // Its commit also proves that the completions of these jobs are committed.
    await store.committed(() => store.write(transaction => this.#put(transaction, batches), true))
    const outcomes = await Promise.all(
      named.map(({ partition, state, events }) =>
        writer.send(
          target,
          partition,
          events.map(({ record }) => record),
          state,
        ),
      ),
    )
    await this.#end(batches, outcomes)
    return [...reasons, ...outcomes.flatMap(reasonsIn)][0] ?? null
  }

  async #nextEvents(): Promise<Event[]> {
    const store = this.#store
    const events: Event[] = []
    let bytes = 0
    for (const row of eventRowsFor(store.table, this.#topicHash, ROUND.events)) {
      const stored = await store.read(reader => reader.valueAt<CheckedEvent>(row, 'outboxEvent'))
      if (stored === undefined) continue
      const record = recordOfEvent(stored)
      events.push({ sequence: sequenceOf(row.turn), record, placedBy: bytesOf(stored.placedBy ?? null) })
      bytes += contentBytes(record)
      if (bytes >= ROUND.bytes) break
    }
    return events
  }

  /** The row of the batches changes last, so that a leader which fails in between leaves no written event without its batch. */
  #end(batches: readonly Batch[], outcomes: readonly Outcome[]): Promise<void> {
    const written = batches.flatMap(({ sequences }, i) =>
      outcomes[i]!.kind === 'delivered' ? sequences : [],
    )
    const inDoubt = batches.filter((_, i) => outcomes[i]!.kind === 'inDoubt')
    return this.#store.writeEach(
      inDoubt.length === batches.length ? [] : [...written, null],
      (transaction, sequence) =>
        sequence === null ? this.#put(transaction, inDoubt) : transaction.deleteRow('outboxEvent', sequence),
      undefined,
      true,
    )
  }

  #put(transaction: Transaction, batches: readonly Batch[]): void {
    if (batches.length === 0) return transaction.deleteRow('outboxBatches', this.#topicHash)
    const stored: StoredBatches = { batches }
    transaction.setRow('outboxBatches', this.#topicHash, stored, { list: 'outboxBatches', sortKey: 0 })
  }
}

function reasonsIn(outcome: Outcome): string[] {
  if (outcome.kind === 'delivered') return []
  return outcome.kind === 'refused'
    ? [...outcome.reasons.values(), 'it refuses their batch']
    : [outcome.message]
}
