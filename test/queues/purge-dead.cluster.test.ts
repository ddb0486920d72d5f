// A purge of dead jobs takes several steps, beside jobs that die, get their dead letters, or are retried.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { DmqError } from '../../src/shared/base/errors.ts'
import type { TopicIdPartition } from '../../src/shared/base/topic-partition.ts'
import type { CreateQueueBody } from '../../src/shared/protocol/rest/queue-schemas.ts'
import { until } from '../harness/until.ts'
import { type DeliveryScene, sharedScene, valuesOf } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'
import { interceptCall } from './leader-calls.ts'
import { HOUR_MS } from './queue-scene.ts'

/** Makes a queue with a plain job that waits for its dead letter. Resolves with a function that lets that be written. */
async function withDyingJob(
  t: TestContext,
  scene: DeliveryScene,
  name: string,
  partitions = 1,
): Promise<() => void> {
  await scene.known(scene.createOnTopic({ name, partitions }))
  const { letters } = scene.cluster.nodes.running[0]!.jobs.delivery
  const send = t.mock.method(letters, 'send', async () => 'it is away')
  await scene.send(name, ['a'])
  const [job] = await scene.take(name, 1)
  await scene.acknowledge(name, { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
  await until('the fault is told', async () => (await scene.describe(name)).letterFault === 'it is away')
  return () => send.mock.restore()
}

/** Lets the node find no leader for a partition. Returns a function that ends that. */
function withoutLeader(t: TestContext, scene: DeliveryScene, topic: string, partition = 0): () => void {
  const { image, running } = scene.cluster.nodes
  const { peerClient } = running[0]!.broker
  const leaderOf = peerClient.leaderOf.bind(peerClient)
  const away = t.mock.method(peerClient, 'leaderOf', (asked: TopicIdPartition) =>
    asked.topicId === image.topic(topic)!.id && asked.partition === partition ? 'noLeader' : leaderOf(asked),
  )
  return () => away.mock.restore()
}

describe('a purge of dead jobs', () => {
  const shared = sharedScene(1)
  const newQueue = (name: string, settings: Partial<CreateQueueBody> = {}) =>
    directQueueIn(shared.scene, name, settings)

  for (const kind of ['direct', 'tracked', 'plain', 'forgotten', 'purged-twice'])
    test(`a dead job that is purged gets no late dead letter: ${kind}`, async t => {
      const { scene } = shared
      const name = `purged-dying-${kind}`
      const queue = await newQueue(name, {
        direct: kind === 'direct',
        track: kind !== 'plain',
        ...(kind === 'forgotten' && { historyMax: 0 }),
      })
      const { jobs } = scene.cluster.nodes.running[0]!
      const send = t.mock.method(jobs.delivery.letters, 'send', async () => 'it is away')
      const purge = () => scene.write('POST', `/queues/${name}/purge`, { dead: true })
      await (kind === 'plain' ? scene.send(name, ['purged']) : queue.add('purged'))
      const [job] = await scene.take(name, 1)
      await scene.acknowledge(name, { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
      await until('the fault is told', async () => (await scene.describe(name)).letterFault === 'it is away')
      if (kind === 'forgotten') {
        await scene.advance(HOUR_MS)
        await queue.until({ purged: undefined })
      }
      if (kind === 'purged-twice') {
        const fail = () => Promise.reject(new DmqError('INVALID_REQUEST', 'halfway'))
        t.mock.method(jobs.queues, 'unfinished').mock.mockImplementationOnce(fail)
        await assert.rejects(purge(), /halfway/)
      }
      assert.equal((await purge()).dead, 1)
      send.mock.restore()
      await scene.advance(10_000)
      await queue.add('later')
      await scene.kill(name, 1)
      assert.deepEqual(valuesOf(await scene.arrived(`dlq.${name}`, 1)), ['later'])
    })

  test('a purge finishes the record of a dead job whose queue has yet to hear of its death', async t => {
    const { scene } = shared
    const queue = await newQueue('unheard', { direct: false, track: true })
    const { leaders } = scene.cluster.nodes.running[0]!.jobs
    await queue.add('purged')
    const [job] = await scene.take('unheard', 1)
    const acknowledge = leaders.acknowledge.bind(leaders)
    t.mock.method(leaders, 'acknowledge').mock.mockImplementationOnce(async (...given) => {
      await queue.until({ purged: 'failed' })
      await scene.write('POST', '/queues/unheard/purge', { dead: true })
      return acknowledge(...given)
    })
    await scene.acknowledge('unheard', { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
    await queue.add('later')
    await scene.kill('unheard', 1)
    assert.deepEqual(valuesOf(await scene.arrived('dlq.unheard', 1)), ['later'])
  })

  test('a purge of another state leaves a job that waits for its dead letter', async t => {
    const { scene } = shared
    await newQueue('spared', { direct: false })
    t.mock.method(scene.cluster.nodes.running[0]!.jobs.delivery.letters, 'send', async () => 'it is away')
    await scene.send('spared', ['a'])
    const [job] = await scene.take('spared', 1)
    await scene.acknowledge('spared', { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
    for (const state of ['available', 'retrying', 'scheduled', 'completed']) {
      await scene.write('POST', '/queues/spared/purge', { state })
      assert.equal((await scene.describe('spared')).dying, 1, state)
    }
  })

  test('dead tracked jobs are purged also when their share group has got a second topic', async () => {
    const { scene } = shared
    const queue = await newQueue('wide', { direct: false, track: true })
    await queue.add('a')
    await scene.kill('wide', 1)
    await scene.known(
      scene.write('POST', '/topics', { topicName: 'wide-more', numPartitions: 1, replicationFactor: 1 }),
    )
    const { running, image } = scene.cluster.nodes
    await running[0]!.jobs.queues.open('wide', { version: image.version, topic: 'wide-more' })
    await scene.write('POST', '/queues/wide/purge', { dead: true })
    assert.deepEqual([await queue.states('a'), (await scene.describe('wide')).dead], [[undefined], 0])
  })

  test('waits for a dead letter that is being written, and takes it too', async t => {
    const { scene } = shared
    await scene.known(scene.createOnTopic({ name: 'in-flight', partitions: 1 }))
    const { delivery } = scene.cluster.nodes.running[0]!.jobs
    const [made, allowed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    t.after(() => allowed.resolve())
    const send = delivery.letters.send.bind(delivery.letters)
    t.mock.method(delivery.letters, 'send', (...[name, make]: Parameters<typeof send>) =>
      send(name, async bytesMax => {
        const letters = await make(bytesMax)
        if (name !== 'dlq.in-flight') return letters
        made.resolve()
        await allowed.promise
        return letters
      }),
    )
    await scene.send('in-flight', ['a'])
    const [job] = await scene.take('in-flight', 1)
    await scene.acknowledge('in-flight', { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
    await made.promise

    // The letter goes out as soon as somebody waits for it, or else after the purge.
    const topicId = scene.cluster.nodes.image.topic('in-flight')!.id
    const share = delivery.loaded({ group: 'in-flight', topicId, partition: 0 })!
    const writing = share.letterWrite!
    share.letterWrite = {
      // biome-ignore lint/suspicious/noThenProperty: a promise does not tell that it is awaited.
      then(resolve: (fault: unknown) => void) {
        allowed.resolve()
        return writing.then(resolve)
      },
    } as Promise<unknown>
    await scene.write('POST', '/queues/in-flight/purge', { dead: true })
    allowed.resolve()
    assert.equal(await writing, null)
    assert.equal((await scene.describe('in-flight')).dead, 0)
  })

  test('needs no leader for a partition in which no job waits for its dead letter', async t => {
    const { scene } = shared
    await scene.known(scene.createOnTopic({ name: 'leaderless', partitions: 1, attempts: 1 }))
    await scene.send('leaderless', ['dead'])
    await scene.kill('leaderless', 1)
    await scene.send('leaderless', ['its last lock ends'])
    await scene.take('leaderless', 1)
    const { image, running } = scene.cluster.nodes
    // Without a leader nobody ends the lock, and only the count of the coordinator takes the job for dying.
    const position = { group: 'leaderless', topicId: image.topic('leaderless')!.id, partition: 0 }
    const { partition } = running[0]!.jobs.delivery.loaded(position)!
    t.mock.method(partition, 'expireTimers', () => {})
    t.mock.getter(partition, 'deadline', () => Number.POSITIVE_INFINITY)
    const restoreLeader = withoutLeader(t, scene, 'leaderless')
    await scene.advance(2 * HOUR_MS)
    const { isComplete, dying, dyingWithoutLeader } = await scene.write('GET', '/queues/leaderless')
    assert.deepEqual([isComplete, dying, dyingWithoutLeader], [false, 1, 1])
    const { status, body } = await scene.cluster.write('POST', '/queues/leaderless/purge', { dead: true })
    assert.deepEqual([status, body.dead], [200, 1], JSON.stringify(body))
    restoreLeader()
    assert.equal((await scene.describe('leaderless')).dead, 0)
  })

  test('takes a job that waits for its dead letter while another partition has no leader', async t => {
    const { scene } = shared
    await withDyingJob(t, scene, 'half-led', 2)
    const { partition } = (await scene.describe('half-led')).partitions.find(({ dying }) => dying === 0)!
    const restoreLeader = withoutLeader(t, scene, 'half-led', partition)
    const { status, body } = await scene.cluster.write('POST', '/queues/half-led/purge', { dead: true })
    assert.deepEqual([status, body.dead], [200, 1], JSON.stringify(body))
    restoreLeader()
    assert.equal((await scene.describe('half-led')).dying, 0)
  })

  test('counts a job that waits for its dead letter in a dry run, also while its partition has no leader', async t => {
    const { scene } = shared
    await withDyingJob(t, scene, 'counted')
    withoutLeader(t, scene, 'counted')
    const { body } = await scene.cluster.write('POST', '/queues/counted/purge', { dead: true, dryRun: true })
    assert.deepEqual([(await scene.write('GET', '/queues/counted')).isComplete, body.dead], [false, 1])
  })

  for (const how of ['retry', 'redrive'])
    test(`leaves a job that has got its dead letter and a ${how} since the purge has seen it`, async t => {
      const { scene } = shared
      const name = `revived-${how}`
      const allowLetters = await withDyingJob(t, scene, name)
      const { peerClient } = scene.cluster.nodes.running[0]!.broker
      const askLeaders = peerClient.askLeaders.bind(peerClient)
      const asking = t.mock.method(peerClient, 'askLeaders', async (items: any, call: any) => {
        if (call.message.name !== 'jobs-drop') return askLeaders(items, call)
        asking.mock.restore()
        allowLetters()
        await scene.untilDead(name, 1)
        await scene.write(
          'POST',
          `/queues/${name}/${how}`,
          how === 'retry' ? { partition: 0, offset: 0 } : {},
        )
        return askLeaders(items, call)
      })
      await scene.write('POST', `/queues/${name}/purge`, { dead: true })
      assert.equal((await scene.describe(name)).available, 1)
      assert.deepEqual(valuesOf(await scene.take(name, 1)), ['a'])
    })

  test('leaves no status without a dead letter of a job that dies while statuses are removed', async t => {
    const { scene } = shared
    const name = 'meanwhile'
    const queue = await newQueue(name, { direct: false, track: true })
    await queue.add('a')
    const { tracked } = scene.cluster.nodes.running[0]!.jobs
    interceptCall(t, tracked, 'changeMany', async change => {
      const changed = await change()
      await scene.advance(1_000)
      await scene.kill(name, 1)
      await queue.until({ a: 'failed' })
      await scene.advance(1_000)
      return changed
    })
    await scene.write('POST', `/queues/${name}/purge`, { dead: true })
    assert.deepEqual([await queue.states('a'), (await scene.describe(name)).dead], [[undefined], 0])
  })

  test('leaves no status of a job that dies just before the dead letters go', async t => {
    const { scene } = shared
    const name = 'last-moment'
    const queue = await newQueue(name, { direct: false, track: true })
    await queue.add('a')
    const { redrives } = scene.cluster.nodes.running[0]!.jobs.queues
    const run = redrives.run.bind(redrives)
    t.mock.method(redrives, 'run').mock.mockImplementationOnce(async work => {
      await scene.advance(1_000)
      await scene.kill(name, 1)
      await queue.until({ a: 'failed' })
      await scene.advance(1_000)
      return run(work)
    })
    await scene.write('POST', `/queues/${name}/purge`, { dead: true })
    assert.deepEqual([await queue.states('a'), (await scene.describe(name)).dead], [[undefined], 0])
  })

  test('leaves no dead letter without a status of a job that dies just after the others have gone', async t => {
    const { scene } = shared
    const name = 'just-after'
    const queue = await newQueue(name, { direct: false, track: true })
    await queue.add('a')
    const { redrives } = scene.cluster.nodes.running[0]!.jobs.queues
    const run = redrives.run.bind(redrives)
    t.mock.method(redrives, 'run').mock.mockImplementationOnce(async work => {
      const result = await run(work)
      await scene.kill(name, 1)
      await queue.until({ a: 'failed' })
      await scene.untilDead(name, 1)
      await scene.advance(1_000)
      return result
    })
    await scene.write('POST', `/queues/${name}/purge`, { dead: true })
    assert.deepEqual([await queue.states('a'), (await scene.describe(name)).dead], [[undefined], 0])
  })
})
