import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FEATURES, SERVED_FROM } from '../../src/shared/metadata/features.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { namesTheRemedy } from '../releases/floor.ts'
import { brokerAt, everyPartition, isWhole } from './partitions.ts'

const NEWEST = FEATURES['metadata.version'].max
const ARGS = ['--reassignment-max-moves', '1', '--session-timeout-ms', '60000']
const SETTLE_ARGS = ['--heartbeat-interval-ms', '250', '--leader-balance-delay-ms', '200']

async function levelAt(url: string): Promise<number> {
  return (await ask('GET', `${url}/api/v1/metadata/features`)).body?.features[0].finalized
}

test('a level is raised when every node supports it; a rebalance then outlives the controller', async () => {
  const args = [...ARGS, ...SETTLE_ARGS, '--first-metadata-version', `${SERVED_FROM}`]
  await using cluster = await Cluster.start({ metadata: 3, storage: 2, args })
  const assignments = Array.from({ length: 12 }, () => [101])
  await cluster.write('POST', '/topics', { topicName: 'orders', assignments })
  const second = cluster.storage[1]!
  await second.end('SIGKILL')
  const body = { features: { 'metadata.version': NEWEST } }
  const refused = await cluster.write('POST', '/features', body)
  assert.equal(refused.body.error.code, 'FEATURE_UPDATE_FAILED')
  assert.match(refused.body.error.message, /storage node 102 does not tell what it supports/)
  second.start()
  await cluster.ready()
  assert.match(
    await cluster.dmq('features', 'upgrade'),
    new RegExp(`^metadata.version +1 to ${NEWEST} +${NEWEST}$`, 'm'),
  )
  await until('every node is at the newest level', async () => {
    const levels = await Promise.all(cluster.metadata.map(({ url }) => levelAt(url)))
    return levels.every(level => level === NEWEST)
  })

  const raised = (await cluster.controller()).logged('features.raised').at(-1)
  assert.deepEqual(raised.levels, { 'metadata.version': NEWEST })

  const plan = JSON.parse(await cluster.dmq('rebalance', '--json'))
  assert.deepEqual([plan.started, plan.moves.length], [true, 6])
  const before = await cluster.controller()
  await before.end('SIGKILL')
  const state = await until('another controller tells of it', async () => {
    const answers = await Promise.all(
      cluster.metadata.map(({ url }) => ask('GET', `${url}/api/v1/metadata/rebalance`)),
    )
    return answers.find(({ status }) => status === 200)?.body
  })
  assert.equal(state.outlivesController, true)
  assert.equal(before.logged('topic.rebalance').at(-1).wanted, true)
  await until('both hold the same', async () => (await brokerAt(cluster, 102)).replicas === 6)
  await until('the rebalance is over', async () =>
    /^no rebalance is under way$/m.test(await cluster.dmq('rebalance', '--status')),
  )
  assert.equal((await cluster.controller()).logged('topic.rebalance').at(-1).wanted, false)
  before.start()
  await cluster.ready()
  assert.equal(await levelAt(before.url), NEWEST, 'it read the level from its log')
  await second.end('SIGTERM')
  second.start()
  await everyPartition(cluster, 'all is whole', isWhole)
})

test('below the level of the last release storage nodes serve nothing, no roll begins, and a node that is away does not block the raise', async () => {
  await using cluster = await Cluster.prepare({
    metadata: 1,
    storage: 2,
    args: ['--first-metadata-version', '20'],
  })
  const [staying, away] = cluster.storage
  for (const node of cluster.all) node.start()
  for (const node of cluster.storage) await namesTheRemedy(node, 20)
  await cluster.write('POST', '/topics', { topicName: 'orders', assignments: [[101]] })
  const write = () => ask('POST', `${staying!.url}/api/v1/storage/queues/orders/receive`, { worker: 'w' })
  assert.match(JSON.stringify((await write()).body), /metadata.version is 20.*dmq features upgrade/)
  await assert.rejects(
    cluster.dmq('wait', 'safe-to-roll'),
    /needs metadata.version 21, and the cluster has 20. First run: dmq features upgrade/,
  )
  await assert.rejects(cluster.dmq('queue', 'list'), /dmq features upgrade/)
  assert.equal((await cluster.read('/explain')).body.verdict, 'Nothing is served')

  await away!.end('SIGKILL')
  await cluster.dmq('features', 'upgrade')
  await cluster.ready()
  await cluster.dmq('produce', 'orders', '--value', '1')
})
