import {
  EARLIEST,
  EARLIEST_LOCAL,
  EARLIEST_PENDING_UPLOAD,
  LATEST,
  LATEST_TIERED,
  MAX_TIMESTAMP,
} from '../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { createTopics, deleteRecords, fetch, listOffsets, produce } from '../../harness/kafka/apis.ts'
import {
  batch,
  fetchRequest,
  offsetRequest,
  produceRequest,
  record,
  TIME,
  TIMEOUT_MS,
  type Topic,
} from '../../harness/kafka/requests.ts'
import type { Case } from '../play.ts'
import type { Stage } from '../stage.ts'
import { alter, describe, ofTopic } from './configs.ts'

const ON = { 'remote.storage.enable': 'true' }
const [COPY_DISABLE, DELETE_ON_DISABLE] = ['remote.log.copy.disable', 'remote.log.delete.on.disable']
const NAMES = [
  ...Object.keys(ON),
  'local.retention.ms',
  'local.retention.bytes',
  COPY_DISABLE,
  DELETE_ON_DISABLE,
]
const VERSION = listOffsets.versions.max

const CONFIGS: readonly Readonly<Record<string, string>>[] = [
  ON,
  { ...ON, 'cleanup.policy': 'compact' },
  { ...ON, 'cleanup.policy': 'compact,delete' },
  { ...ON, 'cleanup.policy': '' },
  ...['ms', 'bytes'].flatMap(unit => {
    const [local, total] = [`local.retention.${unit}`, `retention.${unit}`]
    return [
      ...['-3', '-2', '-1', '0', '5000', '5001'].map(value => ({ ...ON, [local]: value, [total]: '5000' })),
      ...['-1', '7'].map(value => ({ ...ON, [local]: value, [total]: '-1' })),
      { [local]: '5001', [total]: '5000' },
      ...['-2', '1000', '5000'].map(value => ({
        ...ON,
        [COPY_DISABLE]: 'true',
        [local]: value,
        [total]: '5000',
      })),
    ]
  }),
]

async function creations(stage: Stage): Promise<void> {
  for (const [i, config] of CONFIGS.entries()) {
    const configs = Object.entries(config).map(([name, value]) => ({ name, value }))
    const topics = [{ name: stage.name(`t${i}`), numPartitions: 1, replicationFactor: 1, configs }]
    const request = { topics, timeoutMs: TIMEOUT_MS, validateOnly: true }
    await stage.ask(JSON.stringify(config), createTopics, 7, request, answer => answer.topics[0]!.errorCode)
  }
}

async function switches(stage: Stage): Promise<void> {
  const topic = ofTopic((await stage.topic('a')).name)
  const off = ['remote.storage.enable', 'false'] as const
  await alter(stage, 'on', topic, ['remote.storage.enable', 'true'])
  await alter(stage, 'compacted', topic, ['cleanup.policy', 'compact'])
  await alter(stage, 'no copies', topic, [COPY_DISABLE, 'true'])
  await describe(stage, 'while on', topic, NAMES)
  await alter(stage, 'off, unconfirmed', topic, off)
  await alter(stage, 'off', topic, off, [DELETE_ON_DISABLE, 'true'])
  await describe(stage, 'while off', topic, NAMES)
  await alter(stage, 'on again', topic, ['remote.storage.enable', 'true'])
}

async function askOffsets(stage: Stage, topic: Topic, when: string): Promise<void> {
  const special = [LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD]
  for (const time of [...special, TIME, TIME + 2, TIME + 6, TIME + 10])
    await stage.ask(`${time} ${when}`, listOffsets, VERSION, offsetRequest(topic, time))
}

/** Kafka uploads only closed segments. It closes one when that is older than its local retention. */
async function offsets(stage: Stage): Promise<void> {
  const topic = await stage.topic('a', ON)
  const offsetAt = async (time: number): Promise<number> =>
    (await stage.prepare(listOffsets, VERSION, offsetRequest(topic, time))).topics[0]!.partitions[0]!.offset
  await askOffsets(stage, topic, 'while empty')
  for (const times of [
    [1, 5],
    [9, 3],
  ]) {
    const records = batch(times.map(time => record('v', 'k', TIME + time)))
    await stage.prepare(produce, 9, produceRequest(topic, records))
  }
  await askOffsets(stage, topic, 'before an upload')

  await alter(stage, 'a short local retention', ofTopic(topic.name), ['local.retention.ms', '1'])
  await stage.until('all is evicted', async () => (await offsetAt(EARLIEST_LOCAL)) === 4 || null)
  await askOffsets(stage, topic, 'when all is evicted')
  await stage.ask(
    'from the bucket',
    fetch,
    12,
    fetchRequest(topic, { fetchOffset: 2 }, { maxWaitMs: TIMEOUT_MS, minBytes: 1 }),
  )

  const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, offset: 2 }] }]
  await stage.ask('in the bucket', deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS })
  await askOffsets(stage, topic, 'after a deletion')
  await stage.ask('of deleted records', fetch, 12, fetchRequest(topic, { fetchOffset: 1 }))
}

export const TIER_CASES: readonly Case[] = Object.entries({ creations, switches, offsets }).map(
  ([name, play]) => ({ name: `tiered storage, ${name}`, hasTiers: true, hasRights: false, play }),
)
