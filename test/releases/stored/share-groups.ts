import assert from 'node:assert/strict'
import { describeShareGroupOffsets } from '../../../src/shared/protocol/kafka/apis/share-groups.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { RawClient } from '../../harness/kafka/raw-client.ts'
import {
  type Acknowledgement,
  ShareConsumer,
  type SharedRecord,
  sharedRecords,
} from '../../harness/kafka/share-consumer.ts'
import { createTopic } from '../../harness/kafka-cluster.ts'
import { until } from '../../harness/until.ts'
import { configsOf } from './jobs.ts'
import { LEVEL_OF_0_8 } from './queue-states.ts'
import { produce } from './records.ts'
import type { Scene, Subject } from './scene.ts'

/** In 0.8, `shared-jobs` was a queue of `createQueue`. */
const TOPICS_BY_GROUP = {
  'one-topic': ['shared-a'],
  'two-topics': ['shared-a', 'shared-b'],
  'shared-jobs': ['shared-jobs'],
}
/** Each record's value says what its first consumer does with it. */
const VALUES = ['accept', 'release', 'reject', 'accept', 'release'] as const

const verdictIn = ({ record }: SharedRecord): Acknowledgement['type'] => JSON.parse(`${record!.value}`)

/** Joins a group, fetches so many records, acknowledges each as `judge` says, and leaves. Returns the records. */
async function consume(
  scene: Scene,
  [group, topics]: readonly [string, readonly string[]],
  count: number,
  judge: (record: SharedRecord) => Acknowledgement['type'],
): Promise<SharedRecord[]> {
  const client = await RawClient.connect(scene.kafkaPort)
  const consumer = new ShareConsumer(group)
  await until(`${group} has its partitions`, async () => {
    await consumer.heartbeat(client, topics)
    return consumer.assigned.length === topics.length
  })
  const records: SharedRecord[] = []
  await until(`${count} records of ${group}`, async () => {
    records.push(...(await sharedRecords(await consumer.fetch(client))))
    return records.length >= count
  })
  const outcomes = records.map(record => ({ ...record, type: judge(record) }))
  assert.equal((await consumer.acknowledge(client, outcomes, true)).errorCode, KAFKA_ERRORS.NONE)
  await consumer.leave(client)
  client.close()
  return records
}

/** Groups of Kafka's share consumers, with finished records between released ones, and one record that none has read. */
export const shareGroups: Subject = {
  name: 'groups of share consumers',
  since: LEVEL_OF_0_8,
  async write(scene) {
    for (const topic of ['shared-a', 'shared-b', 'shared-jobs']) await createTopic(scene.cluster, topic)
    for (const group of Object.keys(TOPICS_BY_GROUP))
      await scene.dmq('config', 'set', '--group', group, 'share.auto.offset.reset=earliest')
    const topics = [...new Set(Object.values(TOPICS_BY_GROUP).flat())]
    const write = (values: readonly string[]) =>
      produce(
        scene,
        ...topics.map(topic => ({ topic, messages: values.map(one => ({ value: `"${one}"` })) })),
      )
    await write(VALUES)
    for (const entry of Object.entries(TOPICS_BY_GROUP))
      await consume(scene, entry, VALUES.length * entry[1].length, verdictIn)
    await write(['unread'])
  },
  async read(scene) {
    const client = await RawClient.connect(scene.kafkaPort)
    const names = Object.keys(TOPICS_BY_GROUP)
    const groups = await until('the coordinators answer', async () => {
      const request = { groups: names.map(groupId => ({ groupId, topics: null })) }
      const { groups } = await client.ask(describeShareGroupOffsets, 0, request)
      return groups.every(({ errorCode }) => errorCode === KAFKA_ERRORS.NONE) && groups
    })
    client.close()
    const startOffsets = groups.flatMap(({ groupId, topics }) =>
      topics.map(({ topicName, partitions }) => `${groupId} ${topicName} ${partitions[0]!.startOffset}`),
    )
    return { startOffsets: startOffsets.sort(), configs: await configsOf(scene, ...names) }
  },
  async use(scene) {
    for (const entry of Object.entries(TOPICS_BY_GROUP)) {
      const [, topics] = entry
      const records = await consume(scene, entry, 3 * topics.length, () => 'accept')
      assert.deepEqual(
        records.map(one => `${one.offset} in delivery ${one.deliveryCount}`).sort(),
        topics.flatMap(() => ['1 in delivery 2', '4 in delivery 2', '5 in delivery 1']).sort(),
      )
    }
  },
}
