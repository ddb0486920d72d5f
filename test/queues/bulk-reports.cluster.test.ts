// Where a change of many jobs ends, and that its count is true.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { connect } from '../../src/clients/queue-library/index.ts'
import { ScheduleSource } from '../../src/storage-node/jobs/sources/schedule-source.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { DeliveryScene, sharedScene } from './delivery-scene.ts'
import { afterFirstRead, type Kind, named, queueIn } from './many-jobs-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const OF_KEY = { action: 'purge', state: 'unfinished', filter: { key: 'gone' } } as const
const RETRY_DEAD = { action: 'retry', state: 'dead' } as const

describe('the report of a change of many jobs', () => {
  const shared = sharedScene(1)
  let queues = 0
  const newQueue = (kind: Kind, more = {}) => queueIn(shared.scene, `report-${++queues}`, kind, more)

  test('a removal takes a job whose data was changed since it began, and no delayed job that was sent since', async () => {
    const queue = await newQueue('direct')
    await queue.send(named('a', 600))
    const { changed } = await queue.changeAll({ action: 'remove', state: 'unfinished' }, async request => {
      if (request > 1) return
      await queue.change([{ update: { id: 'a-7', value: 'new' } }])
      await shared.scene.schedule(queue.name, 'later', HOUR_MS)
    })
    assert.deepEqual([changed, await queue.list({})], [600, ['later']])
  })

  test('a purge of the running jobs leaves one that begins behind it', async t => {
    const queue = await newQueue('tracked')
    await queue.send(['first', 'next'])
    await shared.scene.take(queue.name, 1)
    afterFirstRead(t, () => shared.scene.take(queue.name, 1))
    assert.equal((await queue.changeAll({ action: 'purge', state: 'running' })).changed, 1)
    assert.deepEqual(await queue.states('first', 'next'), [undefined, 'active'])
  })

  test('a purge of the retrying jobs counts one that fails behind it, if it takes that', async t => {
    const queue = await newQueue('tracked', { order: 'key' })
    await queue.send(['a'], 'a')
    const running = await shared.scene.take(queue.name, 1)
    const { queues } = shared.scene.cluster.nodes.running[0]!.jobs
    const drop = queues.drop.bind(queues)
    t.mock.method(queues, 'drop', (...given: Parameters<typeof drop>) =>
      drop(...given).finally(() => queue.fail(running)),
    )
    const { changed } = await queue.changeAll({ action: 'purge', state: 'retrying' })
    assert.equal(changed + (await queue.list({})).length, 1)
  })

  for (const state of ['unfinished', 'available'] as const)
    test(`a purge of more ${state} jobs than a partition can remove singly counts each once`, async () => {
      const queue = await newQueue('tracked', { order: 'key' })
      await queue.send(named('a', 1_200), 'a')
      assert.equal((await queue.changeAll({ action: 'purge', state })).changed, 1_200)
    })

  test('a purge that meets the limit of removed jobs counts those of its last page', async () => {
    const queue = await newQueue('plain', { order: 'key' })
    await queue.send(named('kept', 100), 'kept')
    for (const prefix of ['a', 'b']) await queue.send(named(prefix, 600), 'gone')
    await using connection = connect({ urls: shared.scene.cluster.storage[0]!.url, timeoutMs: 150_000 })
    await assert.rejects(connection.queue(queue.name).purge({ key: 'gone' }), {
      code: 'TOO_MANY_REMOVED',
      message: /has dropped 1000 jobs/,
    })
  })

  test('a purge of dead jobs does not count those that another queue adds to its dead-letter queue meanwhile', async t => {
    const { scene } = shared
    const [own, other] = [await newQueue('plain'), await newQueue('plain')]
    await scene.configure(other.name, { 'errors.deadletterqueue.topic.name': `dlq.${own.name}` })
    const killOneEach = async () => {
      for (const queue of [own, other]) {
        await queue.send(['a'])
        await scene.kill(queue.name, 1)
      }
    }
    await killOneEach()
    const { queues } = scene.cluster.nodes.running[0]!.jobs
    const dropAll = queues.dropAll.bind(queues)
    t.mock.method(queues, 'dropAll', (...given: Parameters<typeof dropAll>) =>
      killOneEach().then(() => dropAll(...given)),
    )
    assert.equal((await own.changeAll({ action: 'purge', state: 'dead' })).changed, 2)
    assert.equal((await other.phases()).dead, 2)
  })

  test('a delayed job that fails at once is not retried a second time', async t => {
    const queue = await newQueue('plain')
    await shared.scene.schedule(queue.name, 'later', HOUR_MS)
    const { act } = ScheduleSource.prototype
    t.mock.method(
      ScheduleSource.prototype,
      'act',
      function (this: ScheduleSource, ...given: Parameters<typeof act>) {
        return act.apply(this, given).finally(() => queue.fail(1))
      },
    )
    const { changed } = await queue.changeAll({ action: 'retry', state: 'delayed' })
    assert.deepEqual([changed, await queue.list({ state: 'retrying' })], [1, ['later']])
  })

  for (const way of ['send', 'write'] as const)
    for (const what of ['list', 'preview'])
      test(`a ${what} has a job once that fails between the reads of its record and its status: ${way}`, async t => {
        const queue = await newQueue('tracked')
        await queue[way](['a'], 'gone')
        const running = await shared.scene.take(queue.name, 1)
        afterFirstRead(t, () => queue.fail(running))
        if (what === 'list') assert.deepEqual(await queue.list({ state: 'unfinished' }), ['a'])
        else assert.equal((await queue.changeAll({ ...OF_KEY, dryRun: true })).changed, 1)
      })
})

test('only the coordinator retries dead jobs, and a count that a new leader may have spoiled says so', async () => {
  await using cluster = await InnerCluster.start(3)
  const scene = new DeliveryScene(cluster)
  const queue = await queueIn(scene, 'mails', 'plain')
  const responses = await Promise.all(
    cluster.storage.map(({ url }) =>
      ask('POST', `${url}/api/v1/storage/queues/mails/change-jobs`, RETRY_DEAD),
    ),
  )
  assert.equal(responses.filter(({ body }) => /does not coordinate/.test(body.error?.message)).length, 2)

  await queue.send(named('a', 600))
  await scene.kill('mails', 600)
  const calm = await queue.changeAll(RETRY_DEAD)
  assert.deepEqual([calm.changed, calm.mayMiscount], [600, false])
  await scene.kill('mails', 600)
  const { mayMiscount } = await queue.changeAll(RETRY_DEAD, async request => {
    if (request === 1)
      await scene.bounce(await scene.leaderOf('dlq.mails'), ['mails', 'mails.scheduled', 'dlq.mails'])
  })
  assert.equal(mayMiscount, true)
})
