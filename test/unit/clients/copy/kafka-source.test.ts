import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GroupsIncomplete } from '../../../../src/clients/copy/ends.ts'
import { KafkaClient } from '../../../../src/clients/copy/kafka/client.ts'
import { KafkaSource } from '../../../../src/clients/copy/kafka/kafka-source.ts'
import { NO_LOGIN } from '../../../../src/clients/copy/kafka/login-settings.ts'
import type { DialForeign } from '../../../../src/shared/io/foreign-socket.ts'
import { GROUPS_TOPIC } from '../../../../src/shared/metadata/internal-topics.ts'
import type { AnyApi } from '../../../../src/shared/protocol/kafka/apis/api.ts'
import { listGroups } from '../../../../src/shared/protocol/kafka/apis/list-groups.ts'
import { EARLIEST, listOffsets } from '../../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { metadata } from '../../../../src/shared/protocol/kafka/apis/metadata.ts'
import { offsetFetch } from '../../../../src/shared/protocol/kafka/apis/offset-fetch.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../../src/shared/protocol/kafka/fields.ts'
import {
  encodeResponse,
  LENGTH_BYTES,
  readRequest,
  readRequestHeader,
} from '../../../../src/shared/protocol/kafka/headers.ts'
import { WireReader } from '../../../../src/shared/protocol/kafka/wire-reader.ts'
import { hastyClock } from './scene.ts'

const TIMEOUT_MS = 30_000
const APIS: readonly AnyApi[] = [metadata, listOffsets, listGroups, offsetFetch]

/** What one broker believes. Every topic has one partition, which `leaderId` leads. */
type Broker = { leaderId: number; leaderEpoch: number; topics: string[]; end: () => number; hangs?: boolean }

function broker(more: Partial<Broker> = {}): Broker {
  return { leaderId: 0, leaderEpoch: 1, topics: ['t', GROUPS_TOPIC], end: () => 10, ...more }
}

function answerOf(
  brokers: readonly Broker[],
  id: number,
  api: AnyApi,
  request: any,
): Record<string, unknown> {
  const { leaderId, leaderEpoch, topics, end } = brokers[id]!
  if (api === metadata)
    return {
      clusterId: 'cluster',
      brokers: brokers.map((_, nodeId) => ({ nodeId, host: 'broker', port: nodeId })),
      topics: topics
        .filter(name => request.topics?.some((one: any) => one.name === name) ?? true)
        .map(name => ({
          name,
          topicId: NO_UUID,
          partitions: [{ partitionIndex: 0, leaderId, leaderEpoch }],
        })),
    }
  if (api === listGroups) return { groups: leaderId === id ? [{ groupId: 'g', groupState: 'Empty' }] : [] }
  if (api === offsetFetch) return { topics: [] }
  const errorCode = leaderId === id ? KAFKA_ERRORS.NONE : KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER
  return {
    topics: request.topics.map(({ name, partitions: [{ timestamp }] }: any) => ({
      name,
      partitions: [{ partitionIndex: 0, errorCode, offset: timestamp === EARLIEST ? 0 : end() }],
    })),
  }
}

/** The port of a broker is its index. */
function sourceOf(brokers: readonly Broker[], clock = hastyClock()): KafkaSource {
  const dial: DialForeign = ({ port }) => ({
    isOpen: true,
    close() {},
    async ask(bytes, silenceMs) {
      if (brokers[port]!.hangs)
        return new Promise((_, fail) => clock.timer(silenceMs, () => fail(new Error('it is silent'))))
      const reader = new WireReader(bytes)
      const { key, version, correlationId } = readRequestHeader(reader)
      const api = APIS.find(one => one.key === key)!
      const answer = answerOf(brokers, port, api, readRequest(reader, api, version))
      return Buffer.concat(encodeResponse(api, version, answer, correlationId) as Buffer[]).subarray(
        LENGTH_BYTES,
      )
    },
  })
  const bootstrap = brokers.map((_, port) => ({ host: 'broker', port }))
  return new KafkaSource(new KafkaClient(bootstrap, { dial, clock, login: NO_LOGIN, timeoutMs: TIMEOUT_MS }))
}

async function partitionAt(source: KafkaSource, asksAll = false) {
  return (await source.topics(name => name === 't', [], asksAll)).topics[0]?.partitions[0]
}

test('Kafka source: a partition that grows between two requests shows no open transaction', async () => {
  let end = 0
  const { end: stable, written } = (await partitionAt(sourceOf([broker({ end: () => ++end })])))!
  assert.equal(stable, written)
})

test('Kafka source: believes the leader of the highest epoch, and never goes back to a deposed one', async () => {
  const source = sourceOf([broker({ end: () => 5 }), broker({ leaderId: 1, leaderEpoch: 2 })])
  assert.equal((await partitionAt(source, true))?.end, 10)
  for (let look = 0; look < 2; look++) assert.equal((await partitionAt(source))?.end, 10)
})

test('Kafka source: a topic that one broker does not know yet is not taken for deleted', async () => {
  const source = sourceOf([broker(), broker({ topics: [] })])
  for (let look = 0; look < 3; look++) assert.equal((await partitionAt(source))?.end, 10)
})

test('Kafka source: a broker that hangs costs a part of the timeout, and only once', async () => {
  const clock = hastyClock()
  const source = sourceOf([broker({ hangs: true }), broker({ leaderId: 1 })], clock)
  for (let look = 0; look < 3; look++) assert.equal((await partitionAt(source))?.end, 10)
  assert.equal(clock.monotonic(), TIMEOUT_MS / 3)
})

test('Kafka source: a list of groups is incomplete while a coordinator is missing, or does not know that it is one', async () => {
  assert.equal((await sourceOf([broker()]).groups()).length, 1)
  await assert.rejects(sourceOf([broker({ leaderId: -1 })]).groups(), GroupsIncomplete)
  const moved = [broker({ leaderId: 1, leaderEpoch: 2 }), broker()]
  await assert.rejects(sourceOf(moved).groups(), GroupsIncomplete)
})
