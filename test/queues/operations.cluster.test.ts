import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { LetterView } from 'dmq-wire/rest/letter-schemas'
import { NOTHING_REDRIVEN, redriveAll } from 'dmq-wire/rest/queue-counts'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { commit } from '../harness/console/scene.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from './queue-scene.ts'

describe('operating queues over REST', () => {
  let cluster: InnerCluster
  let scene: QueueScene
  before(async () => {
    cluster = await InnerCluster.start(2)
    scene = new QueueScene(cluster)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  const countsOf = ({ available, running, waiting, blocked, lag }: QueueView) => ({
    available,
    running,
    waiting,
    blocked,
    lag,
  })
  const NONE = { available: 0, running: 0, waiting: 0, blocked: 0, lag: 0 }
  const valuesOf = (jobs: readonly ReceivedJob[]) => jobs.map(({ value }) => value).sort()
  const redrive = (queue: string, body = {}) =>
    redriveAll(next => scene.write('POST', `/queues/${queue}/redrive`, { ...body, ...(next && { next }) }))
  const add = (queue: string, job: object) =>
    scene.atStorage('POST', `/queues/${queue}/tracked/change`, { changes: [{ add: job }] })
  const lettersOf = async (queue: string): Promise<LetterView[]> =>
    (await scene.write('GET', `/queues/${queue}/letters`)).letters

  test('jobs are counted and listed by state', async () => {
    await scene.create({ name: 'states', order: 'key' })
    await scene.send(
      'states',
      ['a', 'a', 'b', 'c', 'd'].map((key, i) => ({ key, value: `${i}` })),
    )
    await until('all are jobs', async () => (await scene.describe('states')).unread === 0)
    assert.deepEqual(countsOf(await scene.describe('states')), { ...NONE, available: 4, blocked: 1, lag: 5 })

    const [, second, third] = await scene.take('states', 3)
    await scene.acknowledge('states', {
      release: [{ receipt: second!.receipt, delayMs: HOUR_MS, reason: 'no route' }],
      accept: [third!.receipt],
    })
    const view = await scene.describe('states')
    assert.deepEqual(countsOf(view), { available: 1, running: 1, waiting: 1, blocked: 1, lag: 4 })
    assert.deepEqual(view.workers, [{ name: 'w', protocol: 'http', running: 1 }])

    const jobs = await scene.jobs('states')
    assert.deepEqual(
      jobs
        .map(job => [job.id, job.state, job.deliveryCount, job.worker, job.failure, job.record!.key])
        .sort(),
      [
        ['0-0', 'running', 1, 'w', null, 'a'],
        ['0-1', 'blocked', 0, null, null, 'a'],
        ['0-2', 'waiting', 1, null, 'no route', 'b'],
        ['0-4', 'available', 0, null, null, 'd'],
      ],
    )
    const atStorage = await scene.atStorage('GET', '/queues/states/jobs?state=acquired', undefined, 1)
    assert.deepEqual(atStorage, { jobs: jobs.filter(({ state }) => state === 'running'), hasMore: false })
    const page = await scene.write('GET', '/queues/states/jobs?limit=2')
    assert.deepEqual(page, { jobs: jobs.slice(0, 2), hasMore: true })
  })

  test('jobs outlive the records of their events, and a dead one is redriven with all its bytes', async () => {
    await scene.create({ name: 'gone' })
    const record = { key: 'k', value: { base64: '/wA=' }, headers: [{ name: 'trace', value: '7' }] }
    await scene.send('gone', [record, 'waits'])
    await scene.kill('gone', 1)
    await until('both are jobs', async () => (await scene.describe('gone')).unread === 0)
    await scene.atStorage('DELETE', '/records/gone?before=latest')

    assert.deepEqual(await redrive('gone'), { ...NOTHING_REDRIVEN, reopened: 1 })
    const [waits, { key, value, headers }] = (await scene.take('gone', 2)) as [ReceivedJob, ReceivedJob]
    assert.deepEqual([waits.value, { key, value, headers: headers.slice(0, 1) }], ['waits', record])
    assert.equal((await scene.describe('gone')).deleted, 0)
  })

  test('a paused queue takes jobs and acknowledgements, and hands out nothing until it is resumed', async () => {
    await scene.create({ name: 'paused', partitions: 2 })
    await scene.send('paused', ['a'])
    const [job] = await scene.take('paused', 1)
    await scene.write('POST', '/queues/paused/pause')
    await scene.send('paused', ['b'])
    assert.deepEqual(await scene.receive('paused', {}, 1), [])
    assert.deepEqual(await scene.acknowledge('paused', { accept: [job!.receipt] }), [])

    await scene.write('POST', '/queues/paused/resume')
    assert.deepEqual(valuesOf(await scene.take('paused', 1)), ['b'])
    assert.equal((await cluster.write('POST', '/queues/nothing/pause')).body.error.code, 'UNKNOWN_GROUP')
  })

  test('a purge while leaders hold state: the lag is 0 at once; backoffs, locks and scheduled jobs are gone', async () => {
    await scene.create({ name: 'purged', partitions: 2 })
    await scene.send(
      'purged',
      [0, 0, 1, 1].map(partition => ({ partition, value: 'old' })),
    )
    await add('purged', { value: 'later', delayMs: HOUR_MS })
    await until('all are jobs', async () => (await scene.describe('purged')).unread === 0)
    const [running, released] = await scene.take('purged', 2)
    await scene.acknowledge('purged', { release: [{ receipt: released!.receipt, delayMs: HOUR_MS }] })
    assert.equal((await scene.describe('purged')).phases.scheduled, 1)

    assert.deepEqual(await scene.write('POST', '/queues/purged/purge', {}), {
      jobs: 4,
      scheduled: 1,
      dead: 0,
    })
    const view = await scene.describe('purged')
    assert.deepEqual([countsOf(view), view.phases.scheduled], [NONE, 0])
    assert.deepEqual(await scene.acknowledge('purged', { renew: [running!.receipt] }), [running!.receipt])

    await scene.send('purged', ['new'])
    await add('purged', { value: 'now' })
    assert.deepEqual(valuesOf(await scene.take('purged', 2)), ['new', 'now'])
  })

  test('a redriven job has all its attempts and gets a new letter; another queue on the topic sees nothing', async () => {
    await scene.create({ name: 'twice', attempts: 2, backoff: 'off' })
    await scene.create({ name: 'beside', topic: 'twice' })
    await scene.send('twice', [{ key: 'k', value: 'v', headers: [{ name: 'trace', value: '7' }] }])
    await scene.acknowledge('beside', {
      accept: [(await scene.take('beside', 1))[0]!.receipt],
    })

    for (const reason of ['first', 'second']) {
      for (const attempt of [1, 2]) {
        const [{ receipt, status, deliveryCount }] = (await scene.take('twice', 1)) as [ReceivedJob]
        assert.deepEqual([status!.id, deliveryCount], ['0-0', attempt])
        await scene.acknowledge('twice', { release: [{ receipt, reason }] })
      }
      await scene.untilDead('twice', 1)
      const [letter, ...more] = await lettersOf('twice')
      assert.deepEqual([letter!.reason, letter!.deliveryCount, more], [reason, 2, []])
      assert.equal(letter!.id, '0-0')
      assert.deepEqual(letter!.record.headers, [{ name: 'trace', value: '7' }])
      assert.equal((await redrive('twice')).reopened, 1)
      assert.equal((await scene.describe('twice')).dead, 0)
    }
    assert.equal((await scene.describe('beside')).lag, 0)
  })

  test('a redrive ends although its jobs die again at once', async () => {
    await cluster.write('POST', '/topics', { topicName: 'dlq.loop', numPartitions: 2, replicationFactor: 1 })
    await scene.create({ name: 'loop' })
    await scene.send('loop', Array<string>(2_200).fill('x'))
    await scene.kill('loop', 2_200)

    const [sums] = await Promise.all([redrive('loop'), scene.kill('loop', 2_200)])
    assert.deepEqual(sums, { ...NOTHING_REDRIVEN, reopened: 2_200 })
    await scene.untilDead('loop', 2_200)
  })

  test('a redrive leaves the dead jobs of another queue with the same dead-letter queue', async () => {
    const config = { 'errors.deadletterqueue.topic.name': 'dlq.shared' }
    for (const name of ['one', 'other']) {
      await scene.create({ name, config })
      await scene.send(name, [name])
      await scene.kill(name, 1)
    }
    await scene.send('dlq.shared', ['no letter'])
    assert.equal((await lettersOf('one')).length, 1)
    assert.deepEqual(await redrive('one'), { ...NOTHING_REDRIVEN, reopened: 1 })
    assert.equal((await scene.describe('other')).lag, 0)
    assert.deepEqual(await redrive('other'), { ...NOTHING_REDRIVEN, reopened: 1 })
  })

  test('a redrive runs the dead job of a topic that was created again, and not the new event at its offset', async () => {
    await scene.create({ name: 'reborn' })
    await scene.send('reborn', ['old'])
    await scene.kill('reborn', 1)
    await cluster.write('DELETE', '/topics/reborn')
    await scene.create({ name: 'reborn' })
    await scene.send('reborn', ['new'])
    await scene.acknowledge('reborn', { accept: [(await scene.take('reborn', 1))[0]!.receipt] })
    assert.deepEqual(await redrive('reborn'), { ...NOTHING_REDRIVEN, reopened: 1 })
    assert.deepEqual(valuesOf(await scene.receive('reborn', { max: 2 })), ['old'])
  })

  test('a purge of the dead jobs leaves the others', async () => {
    await scene.create({ name: 'buried' })
    await scene.send('buried', ['a', 'b'])
    await scene.kill('buried', 1)
    await scene.write('POST', '/queues/buried/purge', { dead: true })
    const { dead, available } = await scene.describe('buried')
    assert.deepEqual([dead, available, await lettersOf('buried')], [0, 1, []])
  })

  test('delete takes the topics of a queue, unless another queue uses them; a new queue with its name is empty', async () => {
    await scene.create({ name: 'ended', attempts: 9 })
    await scene.create({ name: 'guest', topic: 'ended' })
    assert.deepEqual(await scene.write('DELETE', '/queues/ended?validateOnly=true'), {
      deletedTopics: ['ended.scheduled', 'dlq.ended'],
      keptTopics: ['ended'],
      spared: [],
    })
    assert.deepEqual((await scene.write('DELETE', '/queues/guest')).deletedTopics, [
      'guest.scheduled',
      'dlq.guest',
    ])
    await scene.send('ended', ['a', 'b'])
    await scene.kill('ended', 1)

    const { deletedTopics } = await scene.write('DELETE', '/queues/ended')
    assert.deepEqual(deletedTopics, ['ended.scheduled', 'ended', 'dlq.ended'])
    await until('no queue', async () => (await cluster.read('/queues/ended')).status === 404 || undefined)
    await scene.create({ name: 'ended' })
    const { lag, dead, settings } = await scene.describe('ended')
    assert.deepEqual([lag, dead, settings!.attempts], [0, 0, 20])
  })

  test('a consumer group and a queue cannot have one name, and nothing is made for the second', async () => {
    await commit(cluster, 'readers', 'states', [0])
    const { error } = (await cluster.write('POST', '/queues', { name: 'readers' })).body
    assert.match(error.message, /readers is a consumer group/)
    assert.equal((await cluster.read('/topics/dlq.readers')).status, 404)
  })

  test('the routes of consumer groups say that a name is that of a queue', async () => {
    const { error } = (await cluster.read('/consumer-groups/states')).body
    assert.match(error.message, /states is a queue\b.* dmq queue/)
  })
})
