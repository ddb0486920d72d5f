import { GROUPS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import { addOffsetsToTxn } from '../../../src/shared/protocol/kafka/apis/add-offsets-to-txn.ts'
import { txnOffsetCommit } from '../../../src/shared/protocol/kafka/apis/txn-offset-commit.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Commit, OffsetInvariants } from '../invariants/groups-offsets.ts'
import type { OutputInvariants } from '../invariants/outputs.ts'
import { CHANGELOG, changeOf } from './changelog.ts'
import { partitionsOf } from './committer.ts'
import type { Read, Sink } from './consumer.ts'
import { coordinatorOf } from './kafka-client.ts'
import type { Share } from './membership.ts'
import {
  codeOf,
  codeOfFirst,
  type ProducerParts,
  TransactionalProducer,
  type Write,
} from './transactional-producer.ts'

/** Probability that a client aborts a transaction that it could commit. */
const ABORTS = 0.1

export type PipelineParts = Omit<ProducerParts, 'fenced'> & {
  readonly chance: Chance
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
  readonly #producer: TransactionalProducer
  /** Set while it can go on with the producer that it has. */
  #isOpen = false

  constructor(parts: PipelineParts) {
    this.#parts = parts
    const fenced = (): Promise<never> => {
      parts.outputs.fenced()
      return parts.client.end()
    }
    this.#producer = new TransactionalProducer({ ...parts, fenced })
  }

  async open(): Promise<boolean> {
    this.#isOpen ||= await this.#producer.init()
    return this.#isOpen
  }

  async take(share: Share, reads: readonly Read[]): Promise<boolean> {
    const { client, chance, thinkMs, offsets, outputs } = this.#parts
    const { unanswered } = client
    const attempt = outputs.begins()
    const commits = (await this.#write(attempt, reads)) ? await this.#commitOffsets(share, reads) : null

    // A client that falls silent now leaves the transaction open, and may commit it when others have taken over.
    await client.sleep(chance.exponential(thinkMs))
    const isCommitted = commits !== null && !chance.happens(ABORTS)
    const hasEnded = await this.#producer.end(isCommitted)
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

  #write(attempt: number, reads: readonly Read[]): Promise<boolean> {
    const { output, outputPartitions, hasChangelog } = this.#parts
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

    return this.#producer.write(writes)
  }

  /** Null: it is not known whether the commits belong to the transaction. */
  async #commitOffsets(
    { memberId, instanceId: groupInstanceId, generation: generationId }: Share,
    reads: readonly Read[],
  ): Promise<readonly Commit[] | null> {
    const { client, group, input, offsets, hasEpochs } = this.#parts
    const producer = this.#producer
    const adding = { ...producer.identity, groupId: group }
    if (!hasEpochs && !(await producer.succeeds(producer.coordinator, addOffsetsToTxn, 3, adding, codeOf)))
      return null

    const commits = reads.map(({ found }) => offsets.begins(found, client.now))
    const topics = [{ name: input, partitions: partitionsOf(reads, commits) }]
    const committing = { ...adding, generationId, memberId, groupInstanceId, topics }
    const place = coordinatorOf(GROUPS_TOPIC, group)
    const isDone = await producer.succeeds(place, txnOffsetCommit, hasEpochs ? 5 : 3, committing, codeOfFirst)
    return isDone ? commits : null
  }
}
