import type { Chance } from '../../harness/chance.ts'
import { GROUPS_TOPIC, TRANSACTIONS_TOPIC } from '../../src/shared/metadata/internal-topics.ts'
import { addOffsetsToTxn } from '../../src/shared/protocol/kafka/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../src/shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../src/shared/protocol/kafka/apis/api.ts'
import { endTxn } from '../../src/shared/protocol/kafka/apis/end-txn.ts'
import { initProducerId } from '../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { txnOffsetCommit } from '../../src/shared/protocol/kafka/apis/txn-offset-commit.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { type InTransaction, TRANSACTIONAL } from '../../src/shared/protocol/kafka/record-batch.ts'
import type { KeyAndValue } from '../../src/shared/protocol/kafka/records.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import type { Commit, OffsetInvariants } from '../invariants/groups-offsets.ts'
import type { OutputInvariants } from '../invariants/outputs.ts'
import { CHANGELOG, changeOf } from './changelog.ts'
import { partitionsOf } from './committer.ts'
import type { Read, Sink } from './consumer.ts'
import { coordinatorOf, type KafkaClient, type Place } from './kafka-client.ts'
import type { Share } from './membership.ts'

const ALL = -1
const TIMEOUT_MS = 2_500
/** Probability that a client aborts a transaction that it could commit. */
const ABORTS = 0.1
/** Errors that show another producer with the same id: this one has to end. */
const FENCED: ReadonlySet<number> = new Set([
  KAFKA_ERRORS.PRODUCER_FENCED,
  KAFKA_ERRORS.INVALID_PRODUCER_EPOCH,
])

type Asked<A extends AnyApi> = [
  place: Place,
  api: A,
  version: number,
  request: RequestOf<A>,
  codeOf: (answer: ResponseOf<A>) => number,
]

type Write = { readonly place: Place; readonly records: readonly KeyAndValue[] }

export type PipelineParts = {
  readonly client: KafkaClient
  readonly chance: Chance
  readonly transactionalId: string
  readonly timeoutMs: number
  /** Each transaction has an epoch of its own, and partitions become a part of it when they are written to. */
  readonly hasEpochs: boolean
  readonly thinkMs: number
  readonly group: string
  readonly input: string
  readonly output: string
  readonly outputPartitions: number
  readonly hasChangelog: boolean
  readonly offsets: OffsetInvariants
  readonly outputs: OutputInvariants
}

/** Copies what it reads, and commits that it has read it, in one transaction. */
export class Pipeline implements Sink {
  readonly #parts: PipelineParts
  #producer: InTransaction | null = null
  /** Set while it can go on with the producer that it has. */
  #isOpen = false
  /** Sequence number of the next record, by topic and partition. */
  #sequences = new Map<string, number>()

  constructor(parts: PipelineParts) {
    this.#parts = parts
  }

  async open(): Promise<boolean> {
    if (this.#isOpen) return true
    const { transactionalId, timeoutMs } = this.#parts
    const claim = this.#producer ?? { producerId: -1, producerEpoch: -1 }
    const request = { ...claim, transactionalId, transactionTimeoutMs: timeoutMs }
    const given = await this.#ask(this.#coordinator, initProducerId, 4, request, codeOf)
    if (given === null) return false
    this.#produceAs(given)
    this.#isOpen = true
    return true
  }

  get #coordinator() {
    return coordinatorOf(TRANSACTIONS_TOPIC, this.#parts.transactionalId)
  }

  async take(share: Share, reads: readonly Read[]): Promise<boolean> {
    const { client, chance, thinkMs, offsets, outputs } = this.#parts
    const { unanswered } = client
    const attempt = outputs.begins()
    const commits = (await this.#write(attempt, reads)) ? await this.#commitOffsets(share, reads) : null

    // A client that falls silent now leaves the transaction open, and may commit it when others have taken over.
    await client.sleep(chance.exponential(thinkMs))
    const isCommitted = commits !== null && !chance.happens(ABORTS)
    const hasEnded = await this.#end(isCommitted)
    // A request without an answer may still arrive, and must not meet the next transaction.
    this.#isOpen = hasEnded && commits !== null && client.unanswered === unanswered

    if (!hasEnded) return false
    if (!isCommitted) outputs.aborted(attempt)
    for (const commit of commits ?? []) {
      if (isCommitted) offsets.answered(commit, client.now)
      else commit.isAborted = true
    }
    return isCommitted
  }

  async #write(attempt: number, reads: readonly Read[]): Promise<boolean> {
    const { output, outputPartitions, hasEpochs, hasChangelog } = this.#parts
    const values = reads.flatMap(({ records }) => records.map(({ value }) => Number(value)))
    const writes: Write[] = Array.from(
      Map.groupBy(values, value => value % outputPartitions),
      ([partition, some]) => ({
        place: { topic: output, partition },
        records: some.map(value => ({
          key: Buffer.from(String(attempt)),
          value: Buffer.from(String(value)),
        })),
      }),
    )
    if (hasChangelog && values.length > 0)
      writes.push({
        place: { topic: CHANGELOG, partition: 0 },
        records: values.map(value => changeOf(value, attempt)),
      })

    if (!hasEpochs && !(await this.#addPartitions(writes))) return false
    return (await Promise.all(writes.map(write => this.#produce(write)))).every(isWritten => isWritten)
  }

  #addPartitions(writes: readonly Write[]): Promise<boolean> {
    const { transactionalId } = this.#parts
    const topics = Array.from(
      Map.groupBy(writes, ({ place }) => place.topic),
      ([name, some]) => ({ name, partitions: some.map(({ place }) => place.partition) }),
    )
    const request = { ...this.#producer!, transactionalId, topics, transactions: [] }
    return this.#succeeds(this.#coordinator, addPartitionsToTxn, 3, request, codeOfFirst)
  }

  #produce({ place, records }: Write): Promise<boolean> {
    const { client, transactionalId, hasEpochs } = this.#parts
    const { topic, partition } = place
    const baseSequence = this.#sequences.get(`${topic} ${partition}`) ?? 0
    this.#sequences.set(`${topic} ${partition}`, baseSequence + records.length)
    const batch = batchWith(records, {
      timestamp: client.epoch,
      producer: this.#producer,
      baseSequence,
      attributes: TRANSACTIONAL,
    })
    const topics = [{ name: topic, partitions: [{ index: partition, records: batch }] }]
    const request = { transactionalId, acks: ALL, timeoutMs: TIMEOUT_MS, topics }
    return this.#succeeds(place, produce, hasEpochs ? 12 : 9, request, codeOfFirst)
  }

  /** Null: it is not known whether the commits belong to the transaction. */
  async #commitOffsets(
    { memberId, instanceId: groupInstanceId, generation: generationId }: Share,
    reads: readonly Read[],
  ): Promise<readonly Commit[] | null> {
    const { client, transactionalId, group, input, offsets, hasEpochs } = this.#parts
    const adding = { ...this.#producer!, transactionalId, groupId: group }
    if (!hasEpochs && !(await this.#succeeds(this.#coordinator, addOffsetsToTxn, 3, adding, codeOf)))
      return null

    const commits = reads.map(({ found }) => offsets.begins(found, client.now))
    const topics = [{ name: input, partitions: partitionsOf(reads, commits) }]
    const committing = { ...adding, generationId, memberId, groupInstanceId, topics }
    const place = coordinatorOf(GROUPS_TOPIC, group)
    const isDone = await this.#succeeds(place, txnOffsetCommit, hasEpochs ? 5 : 3, committing, codeOfFirst)
    return isDone ? commits : null
  }

  async #end(committed: boolean): Promise<boolean> {
    const { transactionalId, hasEpochs } = this.#parts
    const request = { ...this.#producer!, transactionalId, committed }
    const ended = await this.#ask(this.#coordinator, endTxn, hasEpochs ? 5 : 3, request, codeOf)
    if (ended !== null && hasEpochs) this.#produceAs(ended)
    return ended !== null
  }

  #produceAs({ producerId, producerEpoch }: InTransaction): void {
    this.#producer = { producerId, producerEpoch }
    this.#sequences = new Map()
  }

  async #succeeds<A extends AnyApi>(...asked: Asked<A>): Promise<boolean> {
    return (await this.#ask(...asked)) !== null
  }

  /** Null: the request is refused, or its fate is unknown. If the producer is fenced, its process ends. */
  async #ask<A extends AnyApi>(
    ...[place, api, version, request, codeOf]: Asked<A>
  ): Promise<ResponseOf<A> | null> {
    const { client, outputs } = this.#parts
    const answer = await client.askWithRetries(place, api, version, request, codeOf)
    const errorCode = answer === null ? null : codeOf(answer)
    if (errorCode === null || !FENCED.has(errorCode)) return errorCode === KAFKA_ERRORS.NONE ? answer : null
    outputs.fenced()
    return client.end()
  }
}

function codeOf({ errorCode }: { readonly errorCode: number }): number {
  return errorCode
}

type OfPartitions = {
  readonly topics: readonly { readonly partitions: readonly { readonly errorCode: number }[] }[]
}

/** Returns the error code of the first partition: all partitions of a request have one fate. */
function codeOfFirst({ topics }: OfPartitions): number {
  return topics[0]!.partitions[0]!.errorCode
}
