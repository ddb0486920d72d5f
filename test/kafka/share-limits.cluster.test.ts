// Each partition has a part of a share group's limit of running records, so the limit must leave one to each.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { sharedScene } from '../queues/delivery-scene.ts'

describe('the limit of running records of a share group', () => {
  const shared = sharedScene(1)
  const limitOf = (group: string, limit: number) =>
    ['PATCH', '/configs', { group, config: { 'dmq.share.max.running': `${limit}` } }] as const
  const growthOf = (topic: string, numPartitions: number) =>
    ['POST', `/topics/${topic}/partitions`, { numPartitions }] as const
  const createTopic = (topicName: string, partitions: number, config = {}) =>
    shared.scene.write('POST', '/topics', { topicName, assignments: Array(partitions).fill([1]), config })
  const refusalOf = async (method: string, path: string, body: object) =>
    (await shared.scene.cluster.write(method, path, body)).body.error

  test('is refused if the topic of its name has more partitions', async () => {
    await createTopic('wide', 2)
    const { code, message } = await refusalOf(...limitOf('wide', 1))
    assert.equal(code, 'INVALID_CONFIG')
    assert.match(message, /is 1, and wide would have 2 partitions/)
    await shared.scene.write(...limitOf('wide', 2))
  })

  test('keeps that topic from growing beyond it', async () => {
    await createTopic('narrow', 1)
    await shared.scene.write(...limitOf('narrow', 1))
    assert.match((await refusalOf(...growthOf('narrow', 2))).message, /Give it a limit of 2 or more/)
    await shared.scene.write(...limitOf('narrow', 2))
    await shared.scene.write(...growthOf('narrow', 2))
  })

  test('does so too for a topic whose retention waits for the group, and for no other', async () => {
    await createTopic('orders', 1, { 'dmq.retention.wait.for': 'audit' })
    await createTopic('other', 1)
    await shared.scene.write(...limitOf('audit', 1))
    assert.match(
      (await refusalOf(...growthOf('orders', 4))).message,
      /max.running of .* audit is 1, and orders would have 4 partitions/,
    )
    await shared.scene.write(...growthOf('other', 4))
    await shared.scene.write(...limitOf('audit', 0))
    await shared.scene.write(...growthOf('orders', 4))
  })
})
