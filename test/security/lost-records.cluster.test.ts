import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fetch } from '../harness/kafka/apis.ts'
import { fetchRequest } from '../harness/kafka/requests.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

test('lost records: a user sees those of the topics that it may describe, and no others', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  const asAdmin = async (args: string[], input = ''): Promise<void> => {
    const { code, err } = await cluster.dmq(args, cluster.admin, {}, input)
    assert.equal(code, 0, err)
  }
  for (const [topic, records] of Object.entries({ own: 'a\nb\n', secret: 'a\nb\nc\n' })) {
    await cluster.topic(topic)
    await asAdmin(['produce', topic], records)
    await asAdmin(['group', 'reset-offsets', 'team', '--topic', topic, '--to', '0', '--yes'])
    await asAdmin(['topic', 'delete-records', topic, '--before', 'latest'])
  }
  const team = await cluster.user('team', { consume: ['own'] })
  const read = async (path: string, user = team) =>
    (await cluster.ask(cluster.nodes.metadata[0]!, 'GET', `/api/v1/metadata${path}`, undefined, { user }))
      .body

  await until(
    'the administrator sees both',
    async () => (await read('/figures/groups', cluster.admin)).groups[0].lostOffsets === 5,
  )
  // What was skipped is told without an offset of the group, so hiding those is not enough.
  const consumer = await cluster.connect(cluster.admin)
  await consumer
    .ask(fetch, 12, fetchRequest({ name: 'secret', topicId: '' }) as any)
    .finally(() => consumer.close())
  await asAdmin(['group', 'reset-offsets', 'team', '--topic', 'secret', '--shift', '0', '--yes'])
  await until(
    'the skip is known',
    async () => (await read('/consumer-groups/team', cluster.admin)).losses[1].skippedAt > 0,
  )

  const { lostOffsets, losses } = await read('/consumer-groups/team')
  assert.deepEqual([lostOffsets, losses], [2, [{ topic: 'own', partition: 0, offsets: 2, skippedAt: null }]])
  const [figures] = (await read('/figures/groups')).groups
  assert.equal(figures.lostOffsets, null)
  assert.doesNotMatch(JSON.stringify(figures), /secret/)
})
