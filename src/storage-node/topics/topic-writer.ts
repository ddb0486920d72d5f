import type { Soon } from 'dmq-wire/base/soon'
import type { WrittenLine } from 'dmq-wire/rest/record-schemas'
import type { Caller } from 'dmq-wire/security/caller'
import { isUniqueProducerId } from '../../shared/metadata/producer-id-ranges.ts'
import { produce } from '../../shared/protocol/kafka/apis/produce.ts'
import { errorNameOf } from '../../shared/protocol/kafka/error-codes.ts'
import type { Audit } from '../../shared/security/audit.ts'
import { placingKeyIn } from '../broker/placing-key.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import { type BatchFault, limitsAt } from '../kafka-api/records/batch-faults.ts'
import { jobJudgeOf } from '../kafka-api/records/scheduled-jobs.ts'
import { rulesOf } from '../kafka-api/records/topic-rules.ts'
import { PartitionWriter, type Written, writeInOrder } from './partition-writer.ts'
import { type PlannedBatch, planWrite, type WritePlan, type WriteRules } from './write-plan.ts'
import { hasSuccessor, type IdempotencyToken, type TopicFacts, topicTagOf } from './write-ticket.ts'

/** Batches stay below this even where a topic takes larger ones: consumers fetch a megabyte of a partition at a time. */
const BATCH_BYTES = 900_000

/** Writes records that come as lines of JSON, wherever the leaders of their partitions are. */
export class TopicWriter {
  readonly #client: LeaderClient
  readonly #newProducerId: () => Promise<number | null>
  readonly #audit: Audit
  /** Writers for requests without a ticket, by topic id and partition. */
  readonly #writers = new Map<string, PartitionWriter>()
  /** Records without a key: each request brings them to the next partition. */
  #turn = 0

  constructor(client: LeaderClient, newProducerId: () => Promise<number | null>, audit: Audit) {
    this.#client = client
    this.#audit = audit
    this.#newProducerId = newProducerId
  }

  /** Writes every good line. Resolves with one result for each line that is not blank, in their order. */
  write(topic: string, body: Buffer, caller: Caller): Promise<WrittenLine[]> {
    const { id } = this.#client.broker.clusterView.image.topic(topic)!
    const rules = this.#rulesOf(topic, this.factsOf(topic), this.#turn++, false)
    const plan = planWrite(body, rules)
    this.#auditCancellations(topic, plan, rules, caller)
    return carryOut(plan, (partition, batches) => {
      const writer = this.#writer(id, partition)
      const to = { client: this.#client.as(caller), topic, partition }
      const common = { to, caller: JSON.stringify(caller), batchBytes: rules.batchBytes }
      return Promise.all(batches.map(batch => writer.write({ ...common, batch })))
    })
  }

  /** Writes the first lines once, however often it is asked. Resolves with results for those that it took, and for a bad line at which it stopped. */
  writeOnce(topic: string, body: Buffer, ticket: IdempotencyToken, caller: Caller): Promise<WrittenLine[]> {
    const rules = this.#rulesOf(topic, ticket, ticket.producerId + ticket.producerEpoch, true)
    const plan = planWrite(body, rules)
    this.#auditCancellations(topic, plan, rules, caller)
    return carryOut(plan, (partition, batches) =>
      writeInOrder(
        { client: this.#client.as(caller), topic, partition },
        ticket,
        batches.map(({ records }) => records),
      ),
    )
  }

  /** A tombstone in a schedule deletes a job. Its id is a record's key, so it stays out, and the repeats of a minute are only counted. */
  #auditCancellations(
    topic: string,
    { batches }: WritePlan,
    { jobJudge }: Pick<WriteRules, 'jobJudge'>,
    caller: Caller,
  ): void {
    if (!jobJudge || !this.#audit.isOn) return
    const cancels = ({ records }: PlannedBatch): boolean => records.some(({ value }) => value === null)
    if (batches.values().some(queue => queue.some(cancels)))
      this.#audit.changed(caller, {
        action: 'cancel delayed jobs',
        resourceType: 'TOPIC',
        resourceName: topic,
      })
  }

  factsOf(name: string): TopicFacts {
    const { image, brokerId } = this.#client.broker.clusterView
    const topic = image.topic(name)!
    return {
      partitions: topic.rows.length,
      batchBytes: Math.min(BATCH_BYTES, rulesOf(image, topic, brokerId).limits.bytesMax),
      topicTag: topicTagOf(topic.id),
    }
  }

  /** Null: this node has no producer id left, and no controller gives it more now. */
  async firstIdempotencyToken(facts: TopicFacts): Promise<IdempotencyToken | null> {
    const producerId = await this.#newProducerId()
    if (producerId === null) return null
    // Just after the level was raised, a node still has ids that another cluster may have given out too.
    if (facts.topicTag !== null && !isUniqueProducerId(producerId)) return null
    return { ...facts, producerId, producerEpoch: 0 }
  }

  /** Null: a first ticket has to follow. */
  tokenAfter(ticket: IdempotencyToken, facts: TopicFacts): Soon<IdempotencyToken | null> {
    // Another cluster may have given out the producer id of a ticket without a tag.
    if (ticket.topicTag === null && facts.topicTag !== null) return this.firstIdempotencyToken(facts)
    if (!hasSuccessor(ticket)) return null
    const { partitions, batchBytes, topicTag } = facts
    return {
      producerId: ticket.producerId,
      producerEpoch: ticket.producerEpoch + 1,
      partitions,
      batchBytes,
      topicTag,
    }
  }

  #rulesOf(
    name: string,
    { partitions, batchBytes }: TopicFacts,
    turn: number,
    isRepeatable: boolean,
  ): WriteRules {
    const { clusterView, expiryClock } = this.#client.broker
    const topic = clusterView.image.topic(name)!
    const { limits } = rulesOf(clusterView.image, topic, clusterView.brokerId)
    return {
      partitions,
      batchBytes,
      turn,
      isRepeatable,
      placingKey: placingKeyIn(clusterView.image, name),
      jobJudge: jobJudgeOf(clusterView.image, topic, clusterView.brokerId),
      limits: limitsAt(limits, produce.versions.max, expiryClock.epoch(), false),
    }
  }

  #writer(topicId: string, partition: number): PartitionWriter {
    const name = `${topicId} ${partition}`
    const writer = this.#writers.get(name) ?? new PartitionWriter(this.#newProducerId)
    this.#writers.set(name, writer)
    return writer
  }
}

/** `write` resolves with a result for each batch of a partition. */
async function carryOut(
  { batches, refused }: WritePlan,
  write: (partition: number, batches: readonly PlannedBatch[]) => Promise<Written[]>,
): Promise<WrittenLine[]> {
  // By line number. Blank lines leave holes.
  const results: WrittenLine[] = []
  for (const fault of refused) results[fault.line] = errorLine(fault, fault.line)

  const writing: Promise<void>[] = []
  batches.forEach((queue, partition) => {
    const note = (outcome: Written, i: number): void =>
      queue[i]!.lines.forEach((line, delta) => {
        results[line] =
          'baseOffset' in outcome
            ? { partition, offset: outcome.baseOffset + delta }
            : errorLine(outcome, line)
      })
    writing.push(write(partition, queue).then(outcomes => outcomes.forEach(note)))
  })
  await (writing.length === 1 ? writing[0] : Promise.all(writing))
  return results.filter(Boolean)
}

function errorLine({ errorCode, message }: BatchFault, line: number): WrittenLine {
  return { error: { code: errorNameOf(errorCode), message, line } }
}
