import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { ReceivedJob } from '../../src/shared/protocol/rest/job-schemas.ts'
import type { LetterView } from '../../src/shared/protocol/rest/letter-schemas.ts'
import { NOTHING_REDRIVEN, redriveAll } from '../../src/shared/protocol/rest/queue-counts.ts'
import type { QueueView } from '../../src/shared/protocol/rest/queue-view-schemas.ts'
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
  const lettersOf = async (queue: string): Promise<LetterView[]> =>
    (await scene.write('GET', `/queues/${queue}/letters`)).letters
  const deleteRecords = (topic: string) => scene.atStorage('DELETE', `/records/${topic}?before=latest`)

  test('jobs are counted and listed by state, before any fetch and after', async () => {
    await scene.createOnTopic({ name: 'states', order: 'key' })
    await scene.send(
      'states',
      ['a', 'a', 'b', 'c', 'd'].map((key, i) => ({ key, value: `${i}` })),
    )
    assert.deepEqual(countsOf(await scene.describe('states')), { ...NONE, available: 5, lag: 5 })

    const [, second, third] = await scene.take('states', 3)
    await scene.acknowledge('states', {
      release: [{ receipt: second!.receipt, delayMs: HOUR_MS, reason: 'no route' }],
      accept: [third!.receipt],
    })
    const view = await scene.describe('states')
    assert.deepEqual(countsOf(view), { available: 1, running: 1, waiting: 1, blocked: 1, lag: 4 })
    assert.deepEqual(view.workers, [{ name: 'w', protocol: 'http', running: 1 }])
    assert.deepEqual(view.partitions[0]!.longestLine, { offset: 0, jobs: 1 })

    const jobs = await scene.jobs('states')
    assert.deepEqual(
      jobs.map(job => [job.offset, job.state, job.deliveryCount, job.worker, job.failure, job.record!.key]),
      [
        [0, 'running', 1, 'w', null, 'a'],
        [1, 'blocked', 0, null, null, 'a'],
        [2, 'waiting', 1, null, 'no route', 'b'],
        [4, 'available', 0, null, null, 'd'],
      ],
    )
    const atStorage = await scene.atStorage('GET', '/queues/states/jobs?state=acquired', undefined, 1)
    assert.deepEqual(atStorage, { jobs: [jobs[0]], hasMore: false })
    const page = await scene.write('GET', '/queues/states/jobs?from=1&limit=2')
    assert.deepEqual(page, { jobs: jobs.slice(1, 3), hasMore: true })
  })

  test('jobs whose records are deleted count as deleted, before a fetch finds that out and after', async () => {
    await scene.createOnTopic({ name: 'lost' })
    await scene.send('lost', ['a', 'b', 'c'])
    const [job] = await scene.take('lost', 1)
    await scene.acknowledge('lost', { release: [{ receipt: job!.receipt, delayMs: 0 }] })
    await deleteRecords('lost')
    for (const _ of [0, 1]) {
      const { lag, deleted } = await scene.describe('lost')
      assert.deepEqual([lag, deleted], [0, 3])
      assert.deepEqual(await scene.receive('lost'), [])
    }
  })

  test('a paused queue takes jobs and acknowledgements, and hands out nothing until it is resumed', async () => {
    await scene.createOnTopic({ name: 'paused', partitions: 2 })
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

  test('a purge while leaders hold state: the lag is 0 at once; backoffs, receipts and scheduled jobs are gone', async () => {
    await scene.createOnTopic({ name: 'purged', partitions: 2 })
    await scene.send(
      'purged',
      [0, 0, 1, 1].map(partition => ({ partition, value: 'old' })),
    )
    await scene.schedule('purged', 'later', HOUR_MS)
    const [running, released] = await scene.take('purged', 2)
    await scene.acknowledge('purged', { release: [{ receipt: released!.receipt, delayMs: HOUR_MS }] })
    assert.equal((await scene.describe('purged')).schedule!.count, 1)

    assert.deepEqual(await scene.write('POST', '/queues/purged/purge', {}), {
      jobs: 4,
      scheduled: 1,
      dead: 0,
    })
    const view = await scene.describe('purged')
    assert.deepEqual([countsOf(view), view.schedule!.count], [NONE, 0])
    assert.deepEqual(await scene.acknowledge('purged', { accept: [running!.receipt] }), [running!.receipt])

    await scene.send('purged', ['new'])
    await scene.schedule('purged', 'now', 0)
    assert.deepEqual(valuesOf(await scene.take('purged', 2)), ['new', 'now'])
  })

  test('a redriven job has all its attempts and gets a new letter; another queue on the topic sees nothing', async () => {
    await scene.createOnTopic({ name: 'twice', attempts: 2, backoff: 'off' })
    await scene.createOnTopic({ name: 'beside', topic: 'twice' })
    await scene.send('twice', [{ key: 'k', value: 'v', headers: [{ name: 'trace', value: '7' }] }])
    await scene.acknowledge('beside', {
      accept: [(await scene.take('beside', 1, { topic: 'twice' }))[0]!.receipt],
    })

    for (const reason of ['first', 'second']) {
      for (const attempt of [1, 2]) {
        const [{ receipt, offset, deliveryCount }] = (await scene.take('twice', 1)) as [ReceivedJob]
        assert.deepEqual([offset, deliveryCount], [0, attempt])
        await scene.acknowledge('twice', { release: [{ receipt, reason }] })
      }
      await scene.untilDead('twice', 1)
      const [letter, ...more] = await lettersOf('twice')
      assert.deepEqual([letter!.reason, letter!.deliveryCount, more], [reason, 2, []])
      assert.deepEqual(letter!.job, { topic: 'twice', partition: 0, offset: 0 })
      assert.deepEqual(letter!.record.headers, [{ name: 'trace', value: '7' }])
      assert.equal((await redrive('twice')).reopened, 1)
      assert.equal((await scene.describe('twice')).dead, 0)
    }
    assert.equal((await scene.describe('beside')).lag, 0)
    const names = (await scene.write('GET', '/queues')).queues.map(({ name }: QueueView) => name)
    assert.doesNotMatch(names.join(), /redrive/)
  })

  test('a redrive ends although its jobs die again at once', async () => {
    await cluster.write('POST', '/topics', { topicName: 'dlq.loop', numPartitions: 2, replicationFactor: 1 })
    await scene.createOnTopic({ name: 'loop' })
    await scene.send('loop', Array<string>(2_200).fill('x'))
    await scene.kill('loop', 2_200)

    const [sums] = await Promise.all([redrive('loop'), scene.kill('loop', 2_200)])
    assert.deepEqual(sums, { ...NOTHING_REDRIVEN, reopened: 2_200 })
    await scene.untilDead('loop', 2_200)
  })

  test('two letters of one death are redriven once, even by two redrives', async () => {
    await scene.createOnTopic({ name: 'double' })
    await scene.send('double', ['a'])
    await scene.kill('double', 1)
    const [{ key, value, headers, timestamp }] = await scene.recordsOf('dlq.double')
    const copy = { key, value, headers, timestamp: timestamp + 1 }

    await scene.send('dlq.double', [copy])
    assert.deepEqual(await redrive('double'), { ...NOTHING_REDRIVEN, reopened: 1, repeated: 1 })
    await scene.acknowledge('double', { accept: [(await scene.take('double', 1))[0]!.receipt] })
    await scene.send('dlq.double', [copy])
    assert.deepEqual(await redrive('double'), { ...NOTHING_REDRIVEN, repeated: 1 })
    assert.equal((await scene.describe('double')).lag, 0)
  })

  test('a retry that is repeated drops the dead letter that the first one has left, and the job runs once', async () => {
    await scene.createOnTopic({ name: 'halfway' })
    await scene.send('halfway', ['a'])
    await scene.kill('halfway', 1)
    const [{ key, value, headers, timestamp }] = await scene.recordsOf('dlq.halfway')
    const retry = async () => {
      const { isChanged } = await scene.write('POST', '/queues/halfway/retry', { partition: 0, offset: 0 })
      const { dead, lag } = await scene.describe('halfway')
      return { isChanged, dead, lag }
    }
    // The job is in the queue and has an open letter, as after a crash between the two steps of a retry.
    const leaveLetter = () => scene.send('dlq.halfway', [{ key, value, headers, timestamp }])
    const RETRIED = { isChanged: true, dead: 0, lag: 1 }
    assert.deepEqual(await retry(), RETRIED)

    await leaveLetter()
    assert.deepEqual(await retry(), RETRIED)
    const [running] = await scene.take('halfway', 1)
    await leaveLetter()
    assert.deepEqual([await retry(), await retry()], [RETRIED, { ...RETRIED, isChanged: false }])
    await scene.acknowledge('halfway', { accept: [running!.receipt] })
    assert.deepEqual(await retry(), { isChanged: false, dead: 0, lag: 0 })
  })

  test('a job that is removed after half a retry leaves no dead letter', async () => {
    await scene.createOnTopic({ name: 'abandoned' })
    await scene.send('abandoned', ['a'])
    await scene.kill('abandoned', 1)
    const [{ key, value, headers, timestamp }] = await scene.recordsOf('dlq.abandoned')
    const job = { partition: 0, offset: 0 }
    await scene.write('POST', '/queues/abandoned/retry', job)
    await scene.send('dlq.abandoned', [{ key, value, headers, timestamp }])

    const { isChanged } = await scene.write('POST', '/queues/abandoned/remove', job)
    const { dead, lag } = await scene.describe('abandoned')
    assert.deepEqual({ isChanged, dead, lag }, { isChanged: true, dead: 0, lag: 0 })
  })

  test('a redrive leaves the letters of another queue to that one, and passes records that are no letters', async () => {
    const config = { 'errors.deadletterqueue.topic.name': 'dlq.shared' }
    for (const name of ['one', 'other']) {
      await scene.createOnTopic({ name, config })
      await scene.send(name, [name])
      await scene.kill(name, 1)
    }
    await scene.send('dlq.shared', ['no letter'])
    assert.equal((await lettersOf('one')).length, 1)
    assert.deepEqual(await redrive('one'), { ...NOTHING_REDRIVEN, reopened: 1 })
    assert.equal((await scene.describe('other')).lag, 0)
    assert.deepEqual(await redrive('other'), { ...NOTHING_REDRIVEN, reopened: 1 })
  })

  test('a letter whose record is deleted stays dead, until append sends it as a new job', async () => {
    await scene.createOnTopic({ name: 'gone' })
    const record = { key: 'k', value: { base64: '/wA=' }, headers: [{ name: 'trace', value: '7' }] }
    await scene.send('gone', [record])
    await scene.kill('gone', 1)
    await deleteRecords('gone')

    assert.deepEqual(await redrive('gone'), { ...NOTHING_REDRIVEN, deleted: 1 })
    assert.equal((await scene.describe('gone')).dead, 1)
    assert.deepEqual(await redrive('gone', { append: true }), { ...NOTHING_REDRIVEN, appended: 1 })
    const [{ key, value, headers, offset }] = (await scene.take('gone', 1)) as [ReceivedJob]
    assert.deepEqual({ key, value, headers, offset }, { ...record, offset: 1 })
  })

  test('a letter of a topic that was created again does not reopen the new record at its offset', async () => {
    await scene.createOnTopic({ name: 'reborn' })
    await scene.send('reborn', ['old'])
    await scene.kill('reborn', 1)
    await cluster.write('DELETE', '/topics/reborn')
    await scene.createOnTopic({ name: 'reborn' })
    await scene.send('reborn', ['new'])
    await scene.acknowledge('reborn', { accept: [(await scene.take('reborn', 1))[0]!.receipt] })
    assert.deepEqual(await redrive('reborn'), { ...NOTHING_REDRIVEN, deleted: 1 })
  })

  test('a redrive takes over the letters that a killed one has left locked', async () => {
    await scene.createOnTopic({ name: 'killed' })
    await redrive('killed')
    await scene.send('killed', ['a', 'b'])
    await scene.kill('killed', 2)
    await scene.take('__redrive.killed', 1, { topic: 'dlq.killed', worker: 'redrive', lockMs: HOUR_MS })
    assert.equal((await scene.describe('killed')).dead, 2)
    assert.equal((await redrive('killed')).reopened, 2)
  })

  test('a purge of the dead jobs leaves the others', async () => {
    await scene.createOnTopic({ name: 'buried' })
    await scene.send('buried', ['a', 'b'])
    await scene.kill('buried', 1)
    await scene.write('POST', '/queues/buried/purge', { dead: true })
    const { dead, available } = await scene.describe('buried')
    assert.deepEqual([dead, available, await lettersOf('buried')], [0, 1, []])
  })

  test('delete takes the topics of a queue, unless another queue uses them; a new queue with its name is empty', async () => {
    await scene.createOnTopic({ name: 'ended', attempts: 9 })
    await scene.createOnTopic({ name: 'guest', topic: 'ended', direct: false })
    assert.deepEqual(await scene.write('DELETE', '/queues/ended?validateOnly=true'), {
      deletedTopics: ['dlq.ended'],
      keptTopics: ['ended.scheduled', 'ended'],
      spared: [],
    })
    assert.deepEqual((await scene.write('DELETE', '/queues/guest')).deletedTopics, ['dlq.guest'])
    await scene.send('ended', ['a', 'b'])
    await scene.kill('ended', 1)

    const { deletedTopics } = await scene.write('DELETE', '/queues/ended')
    assert.deepEqual(deletedTopics, ['ended.scheduled', 'ended', 'dlq.ended'])
    await until('no queue', async () => (await cluster.read('/queues/ended')).status === 404 || undefined)
    await scene.createOnTopic({ name: 'ended' })
    const { lag, dead, settings } = await scene.describe('ended')
    assert.deepEqual([lag, dead, settings!.attempts], [0, 0, 5])
  })

  test('a consumer group and a queue cannot have one name, and nothing is made for the second', async () => {
    await commit(cluster, 'readers', 'states', [0])
    const { error } = (await cluster.write('POST', '/queues', { name: 'readers' })).body
    assert.match(error.message, /readers is a consumer group/)
    assert.equal((await cluster.read('/topics/dlq.readers')).status, 404)
  })

  test('the routes of consumer groups say that a name is that of a queue', async () => {
    const { error } = (await cluster.read('/consumer-groups/states')).body
    assert.match(error.message, /states is a queue .* dmq queue/)
  })
})
