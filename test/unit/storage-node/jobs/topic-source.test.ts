import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { JOBS_CAN_BE_REMOVED } from '../../../../src/shared/metadata/features.ts'
import type { DyingJobs } from '../../../../src/shared/protocol/peers/queue-messages.ts'
import type { JobPosition } from '../../../../src/storage-node/delivery/workers/leaders.ts'
import { TopicSource } from '../../../../src/storage-node/jobs/sources/topic-source.ts'

/** Resolves with the positions of each request to the leaders. The queue has the topics `a` and `b`. */
async function removed(facts: { dyingJobs?: DyingJobs[] }, level = JOBS_CAN_BE_REMOVED): Promise<string[][]> {
  const requests: string[][] = []
  async function change(_group: string, _action: string, all: readonly JobPosition[]) {
    requests.push(all.map(({ topicId, partition, offset }) => `${topicId} ${partition}:${offset}`))
    return all.map(() => 'changed')
  }
  const records = {
    broker: { clusterView: { image: { cluster: { features: { 'metadata.version': level } } } } },
    jobs: { queues: { describeTopics: async () => facts }, leaders: { change } },
  }
  const topics = { queue: 'q', topics: ['a', 'b'].map(name => ({ name, id: `id-${name}` })) }
  await new TopicSource(records as never, topics as never, {} as never).removeDying()
  return requests
}

function dying(topic: string, partition: number, ...ranges: [number, number][]): DyingJobs {
  return { topic, partition, ranges, since: 0 }
}

describe('the removal of the jobs that wait for their dead letters', () => {
  test('takes those of each topic and partition, and none between them', async () => {
    const dyingJobs = [dying('a', 0, [1, 3], [4, 5]), dying('b', 2, [7, 8])]
    assert.deepEqual(await removed({ dyingJobs }), [['id-a 0:1', 'id-a 0:2', 'id-a 0:4', 'id-b 2:7']])
  })

  test('leaves them at a level where single jobs cannot be removed', async () => {
    assert.deepEqual(await removed({ dyingJobs: [dying('a', 0, [0, 1])] }, JOBS_CAN_BE_REMOVED - 1), [])
  })

  test('leaves them if the coordinator does not name them, as one of release 0.6', async () => {
    assert.deepEqual(await removed({}), [])
  })

  test('passes over a topic that this node does not know', async () => {
    const dyingJobs = [dying('new', 0, [0, 1]), dying('a', 0, [5, 6])]
    assert.deepEqual(await removed({ dyingJobs }), [['id-a 0:5']])
  })

  test('takes many in several requests, and each once', async () => {
    const requests = await removed({ dyingJobs: [dying('a', 0, [0, 2_001])] })
    assert.deepEqual(
      requests.map(({ length }) => length),
      [1_000, 1_000, 1],
    )
    assert.equal(new Set(requests.flat()).size, 2_001)
  })
})
