import { randomBytes, randomInt } from 'node:crypto'
import { addPartitionsToTxn } from '../../src/shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../src/shared/protocol/kafka/apis/api.ts'
import { endTxn } from '../../src/shared/protocol/kafka/apis/end-txn.ts'
import { findCoordinator } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { initProducerId } from '../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { encodeRequest } from '../../src/shared/protocol/kafka/headers.ts'
import { TRANSACTIONAL } from '../../src/shared/protocol/kafka/record-batch.ts'
import { type BatchOptions, batchWith, type NewRecord } from '../../src/shared/protocol/kafka/records.ts'
import { Link } from '../../test/harness/kafka/link.ts'
import { until } from '../../test/harness/until.ts'
import type { Target } from './kafka-targets.ts'

/** Adds the things with the numbers `from` up to `to` to the only partition of a topic on one broker. Resolves with the bytes of their batches. */
export type Filler = (target: Target, from: number, to: number) => Promise<number>

const KEYS_A_BATCH = 1_000
const MEGABYTE = randomBytes(1_000_000)
const SMALL = [{ key: null, value: MEGABYTE.subarray(0, 100) }]

/** One connection, which asks until an answer has no error. */
class Client {
  readonly #link: Link
  readonly topic: string
  bytes = 0

  constructor(link: Link, topic: string) {
    this.#link = link
    this.topic = topic
  }

  ask<A extends AnyApi>(api: A, version: number, request: object): Promise<ResponseOf<A>> {
    const frame = encodeRequest(api, version, request as Partial<RequestOf<A>>)
    return until(`${api.name} succeeds`, () =>
      this.#link.ask(api, version, frame, answer =>
        /"errorCode":[^0]/.test(JSON.stringify(answer)) ? null : answer,
      ),
    )
  }

  async write(
    all: readonly NewRecord[],
    how: Partial<BatchOptions> = {},
    transactionalId: string | null = null,
  ) {
    const records = batchWith(all, { timestamp: Date.now(), ...how })
    const topics = [{ name: this.topic, partitions: [{ index: 0, records }] }]
    await this.ask(produce, 8, { transactionalId, acks: -1, timeoutMs: 60_000, topics })
    this.bytes += records.length
  }
}

/** `begin` is called once for each of so many clients, and returns what adds one thing. */
function filler(
  clients: number,
  begin: (client: Client, id: number) => Promise<(i: number) => Promise<unknown>>,
): Filler {
  return async ({ port, topic }, from, to) => {
    let next = from
    const bytes = Array.from({ length: clients }, async (_, id) => {
      using link = await Link.to(port)
      const client = new Client(link, topic)
      const add = await begin(client, id)
      while (next < to) await add(next++)
      return client.bytes
    })
    return (await Promise.all(bytes)).reduce((sum, some) => sum + some)
  }
}

/** In batches of 16 KB, as producers send them. */
export const addMegabytes = filler(16, async client => async () => {
  for (let at = 0; at < MEGABYTE.length; at += 15_625)
    await client.write([{ key: null, value: MEGABYTE.subarray(at, at + 15_625) }])
})

function keysBy(keyOf: (i: number) => number): Filler {
  const batches = filler(4, async client => batch => {
    const records = Array.from({ length: KEYS_A_BATCH }, (_, i) => ({
      key: Buffer.from(`key-${keyOf(batch * KEYS_A_BATCH + i)}`),
      value: MEGABYTE.subarray(0, 30),
    }))
    return client.write(records)
  })
  return (target, from, to) => batches(target, from / KEYS_A_BATCH, to / KEYS_A_BATCH)
}

export const addKeys = keysBy(i => i)

/** Writes new values for so many keys, which are chosen by chance. */
export function changeKeys(target: Target, keys: number): Promise<number> {
  return keysBy(() => randomInt(keys))(target, 0, keys)
}

export const addProducers = filler(
  32,
  async client => i =>
    client.write(SMALL, { producer: { producerId: 1e9 + i, producerEpoch: 0 }, baseSequence: 0 }),
)

export const addAborts = filler(32, async (client, id) => {
  const transactionalId = `bench-${id}`
  await client.ask(findCoordinator, 2, { key: transactionalId, keyType: 1 })
  const { producerId, producerEpoch } = await client.ask(initProducerId, 1, {
    transactionalId,
    transactionTimeoutMs: 60_000,
  })
  const producer = { transactionalId, producerId, producerEpoch }
  let baseSequence = 0
  return async () => {
    await client.ask(addPartitionsToTxn, 2, {
      ...producer,
      topics: [{ name: client.topic, partitions: [0] }],
    })
    await client.write(
      SMALL,
      { producer, baseSequence: baseSequence++, attributes: TRANSACTIONAL },
      transactionalId,
    )
    await client.ask(endTxn, 2, { ...producer, committed: false })
  }
})

export const addGroups = filler(32, async client => {
  await client.ask(findCoordinator, 2, { key: 'group', keyType: 0 })
  const topics = [{ name: client.topic, partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
  return async i => {
    // Enough for a whole fetch at either size.
    if (i % 50 === 0) await client.write([{ key: null, value: MEGABYTE.subarray(0, 15_625) }])
    await client.ask(offsetCommit, 5, { groupId: `group-${i}`, generationId: -1, memberId: '', topics })
  }
})
