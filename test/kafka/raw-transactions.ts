import assert from 'node:assert/strict'
import { addOffsetsToTxn } from '../../src/shared/protocol/kafka/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../src/shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import { endTxn } from '../../src/shared/protocol/kafka/apis/end-txn.ts'
import { findCoordinator, GROUP, TRANSACTION } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { initProducerId } from '../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { LATEST, listOffsets } from '../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { offsetFetch } from '../../src/shared/protocol/kafka/apis/offset-fetch.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { txnOffsetCommit } from '../../src/shared/protocol/kafka/apis/txn-offset-commit.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { TRANSACTIONAL } from '../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import type { RawClient } from '../harness/kafka/raw-client.ts'

export const READ_COMMITTED = 1
export const TRANSACTIONAL_ID = 'raw'
export const GROUP_ID = 'readers'

export type Owner = { readonly producerId: number; readonly producerEpoch: number }

/** Versions of the requests in a transaction, by the `transaction.version` of the client. */
const VERSIONS = {
  1: { produce: 9, txnOffsetCommit: 3, endTxn: 3 },
  2: { produce: 12, txnOffsetCommit: 5, endTxn: 5 },
} as const

const NOT_YET: ReadonlySet<number> = new Set([
  KAFKA_ERRORS.CONCURRENT_TRANSACTIONS,
  KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
])

/** Asks again while the last transaction is still being ended, as clients do. */
async function ended<T extends { readonly errorCode: number }>(ask: () => Promise<T>): Promise<T> {
  for (;;) {
    const answer = await ask()
    if (!NOT_YET.has(answer.errorCode)) return answer
  }
}

/** Sends the requests of a transaction one by one. */
export class RawTransactions {
  readonly #client: RawClient
  readonly #versions: (typeof VERSIONS)[1 | 2]

  constructor(client: RawClient, transactionVersion: 1 | 2) {
    this.#client = client
    this.#versions = VERSIONS[transactionVersion]
  }

  async begin(): Promise<Owner> {
    await this.#findCoordinator(TRANSACTION, TRANSACTIONAL_ID)
    const { errorCode, ...owner } = await this.own({ producerId: -1, producerEpoch: -1 }, 60_000)
    assert.equal(errorCode, KAFKA_ERRORS.NONE)
    return owner
  }

  async own(owner: Owner, transactionTimeoutMs: number): Promise<Owner & { readonly errorCode: number }> {
    const request = { transactionalId: TRANSACTIONAL_ID, transactionTimeoutMs, ...owner }
    const answer = await ended(() => this.#client.ask(initProducerId, 4, request))
    const { errorCode, producerId, producerEpoch } = answer
    return { errorCode, producerId, producerEpoch }
  }

  async #findCoordinator(keyType: number, key: string): Promise<void> {
    const request = { key, keyType, coordinatorKeys: [] }
    while ((await this.#client.ask(findCoordinator, 3, request)).errorCode !== KAFKA_ERRORS.NONE);
  }

  async add(owner: Owner, topic: string): Promise<number> {
    const topics = [{ name: topic, partitions: [0] }]
    const request = { ...owner, transactionalId: TRANSACTIONAL_ID, topics, transactions: [] }
    const ask = async () => (await this.#client.ask(addPartitionsToTxn, 3, request)).topics[0]!.partitions[0]!
    return (await ended(ask)).errorCode
  }

  /** Adds the group's offsets to the transaction. */
  async addOffsets(owner: Owner): Promise<number> {
    const request = { ...owner, transactionalId: TRANSACTIONAL_ID, groupId: GROUP_ID }
    return (await ended(() => this.#client.ask(addOffsetsToTxn, 3, request))).errorCode
  }

  async write(
    owner: Owner,
    topic: string,
    sequence: number,
    version: number = this.#versions.produce,
  ): Promise<number> {
    const numbered = { timestamp: 1, producer: owner, baseSequence: sequence, attributes: TRANSACTIONAL }
    const records = batchWith([{ key: null, value: Buffer.from('x') }], numbered)
    const topics = [{ name: topic, partitions: [{ index: 0, records }] }]
    const request = { transactionalId: TRANSACTIONAL_ID, acks: -1, timeoutMs: 10_000, topics }
    const ask = async () => (await this.#client.ask(produce, version, request)).topics[0]!.partitions[0]!
    return (await ended(ask)).errorCode
  }

  async end(owner: Owner, committed: boolean): Promise<Owner & { readonly errorCode: number }> {
    const request = { ...owner, transactionalId: TRANSACTIONAL_ID, committed }
    const answer = await ended(() => this.#client.ask(endTxn, this.#versions.endTxn, request))
    const { errorCode, producerId, producerEpoch } = answer
    return { errorCode, producerId, producerEpoch }
  }

  /** Returns the end of the log for consumers that read only committed records. */
  async lastStableOffset(topic: string): Promise<number> {
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: LATEST }]
    const topics = [{ name: topic, partitions }]
    const request = { replicaId: -1, isolationLevel: READ_COMMITTED, topics, timeoutMs: 0 }
    return (await this.#client.ask(listOffsets, 5, request)).topics[0]!.partitions[0]!.offset
  }

  async findGroup(): Promise<void> {
    await this.#findCoordinator(GROUP, GROUP_ID)
  }

  /** Commits, in the transaction, that the group has read one record of the topic. */
  async commitOffset(owner: Owner, name: string): Promise<number> {
    const committed = { committedOffset: 1, committedLeaderEpoch: -1, committedMetadata: null }
    const request = {
      ...owner,
      transactionalId: TRANSACTIONAL_ID,
      groupId: GROUP_ID,
      generationId: -1,
      memberId: '',
      groupInstanceId: null,
      topics: [{ name, partitions: [{ partitionIndex: 0, ...committed }] }],
    }

    const version = this.#versions.txnOffsetCommit
    const ask = async () =>
      (await this.#client.ask(txnOffsetCommit, version, request)).topics[0]!.partitions[0]!
    return (await ended(ask)).errorCode
  }

  /** Returns the committed offset of the group. Null: an open transaction may still change it. */
  async committedOffset(name: string): Promise<number | null> {
    const topics = [{ name, partitionIndexes: [0] }]
    const request = { groupId: GROUP_ID, topics, groups: [], requireStable: true }
    const { errorCode, committedOffset } = (await this.#client.ask(offsetFetch, 7, request)).topics[0]!
      .partitions[0]!
    return errorCode === KAFKA_ERRORS.UNSTABLE_OFFSET_COMMIT ? null : Number(committedOffset)
  }
}
