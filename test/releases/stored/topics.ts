import assert from 'node:assert/strict'
import { BROKERS_SHARE_CONFIGS } from '../../../src/shared/metadata/features.ts'
import { createTopic } from '../../harness/kafka-cluster.ts'
import type { Subject } from './scene.ts'

export const topics: Subject = {
  name: 'topics',
  since: 1,
  async write(scene) {
    for (let i = 0; i < 30; i++)
      await createTopic(scene.cluster, `topic-${i}`, { config: { 'retention.ms': `${i + 1}000` } })
    await scene.dmq('topic', 'delete', 'topic-0')
    await scene.dmq('topic', 'alter', 'topic-1', '--partitions', '3', '--config', 'retention.bytes=5000')
  },
  async read(scene) {
    const { topics } = await scene.get('/cluster?consistency=linearizable')
    const own = topics.filter(({ topicName }: any) => topicName.startsWith('topic-'))
    assert.equal(own.length, 29)
    return own.map(({ topicName, topicId, config, partitions }: any) =>
      JSON.stringify([topicName, topicId, config, partitions.map(({ replicas }: any) => replicas)]),
    )
  },
}

export const settings: Subject = {
  name: 'quotas and configs',
  since: BROKERS_SHARE_CONFIGS,
  async write(scene) {
    await scene.dmq('quota', 'set', '--client', 'reports', 'consumer_byte_rate=10000000')
    await scene.dmq('config', 'set', 'num.partitions=2')
  },
  read: async scene => ({
    quotas: (await scene.get('/quotas')).quotas,
    config: (await scene.get('/configs')).config,
  }),
}
