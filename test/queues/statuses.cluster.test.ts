// Statuses beside the other features: leaders that fail, copies, permissions, and the command line.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { connect, type Queue, Reject } from '../../packages/dmq-queue/src/index.ts'
import { JOB_KEY_PREFIX } from '../../src/shared/protocol/kafka/scheduled-record.ts'
import { Application } from '../bullmq/application.ts'
import { copy } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { storedStatus, storedStatuses } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene } from '../queue-client/scene.ts'
import { DeliveryScene } from './delivery-scene.ts'
import { QueueScene } from './queue-scene.ts'

const connectTo = (cluster: InnerCluster) =>
  connect({ urls: cluster.storage.map(({ url }) => url), timeoutMs: PATIENTLY.withinMs })
const idsIn = async (queue: Queue<unknown>, state: 'completed' | 'failed') =>
  (await storedStatuses(queue, { state })).map(({ id }) => id).reverse()

test('statuses, logs, results, priorities and the place of a reader of events survive each broker', async () => {
  await using scene = await Scene.start({ brokers: 3 })
  const queue = scene.connect().queue<number>(await scene.newQueue())
  // So many that a new leader begins with a snapshot.
  const ids = await queue.sendMany(
    Array.from({ length: 6_000 }, (_, value) => ({ value, priority: 6_000 - value })),
  )
  const events = (await queue.events())[Symbol.asyncIterator]()
  for (const [i, brokerId] of scene.cluster.brokers.entries()) {
    const value = 5_999 - i
    const [begun, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const worker = queue.work(async job => {
      await job.log('before')
      begun.resolve()
      await goOn.promise
      await job.log('after')
      return job.value
    }, QUIETLY)
    await begun.promise
    const [result, stopping] = [queue.result(ids[value]!), worker.stop({ graceMs: HOUR_MS })]
    const leader = await scene.cluster.leader(`${queue.name}.scheduled`)
    await leader.kill()
    goOn.resolve()
    assert.deepEqual([await result, await queue.log(ids[value]!)], [value, ['before', 'after']], brokerId)
    await stopping
    for (const event of ['active', 'completed'])
      assert.deepEqual(await events.next().then(({ value }) => [value.event, value.id]), [event, ids[value]])
    await leader.start()
    await scene.cluster.settled(PATIENTLY)
  }
  const { prioritized, completed } = (await queue.counts()).tracked!
  assert.deepEqual([prioritized, completed], [5_997, 3])
})

test('a removed job stays removed at a new leader if compaction has dropped its tombstone since the last snapshot', async t => {
  await using cluster = await InnerCluster.start()
  await using connection = connectTo(cluster)
  const scene = new DeliveryScene(cluster)
  const queue = await connection.createQueue<number>('mails', { partitions: 1 })
  const config = { 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '0' }
  await scene.known(scene.write('PATCH', '/topics/mails.scheduled', { config }))
  const lastOffsetOf = async (name: string) => {
    const key = `${JOB_KEY_PREFIX}${name}`
    const records = await scene.records('mails.scheduled', `limit=100000&filter=${encodeURIComponent(key)}`)
    return records.findLast(record => record.key === key)?.offset
  }
  const [lastSnapshot, lastStatus] = [() => lastOffsetOf('s'), () => lastOffsetOf('Sremoved')]
  // So many that the leader writes a snapshot.
  const count = 6_000
  await queue.send(0, { id: 'removed', delay: '300d' })
  await queue.sendMany(Array.from({ length: count }, (_, value) => ({ value, delay: '300d' })))
  const snapshot = await until('the schedule has a snapshot', lastSnapshot)
  assert.ok((await lastStatus())! < snapshot, 'the snapshot has the job')

  // On a disk that is nearly full, the leader does not replace the snapshot that the compaction makes outdated.
  t.mock.getter(cluster.nodes.running[0]!.broker, 'writeFault', () => 'the disk is nearly full')
  await queue.remove('removed')
  await until('no record of the job is left', async () => {
    await scene.advance(2 * HOUR_MS)
    return (await lastStatus()) === undefined
  })
  assert.equal(await lastSnapshot(), snapshot)
  await scene.bounce(1, ['mails', 'mails.scheduled'])
  assert.equal((await scene.atStorage('POST', '/queues/mails/tracked/read', {})).counts.delayed, count)
})

for (const way of ['cluster', 'backup'])
  test(`dmq copy takes jobs in every state through a ${way}, and each unfinished one runs once`, async t => {
    await using source = await InnerCluster.start()
    await using target = await InnerCluster.start()
    await using here = connectTo(source)
    await using there = connectTo(target)
    const queue = await here.createQueue<string>('mails', { partitions: 1 })
    await queue.sendMany(['done', 'dead'].map(id => ({ value: id, id })))
    const worker = queue.work(
      async ({ value, log }) =>
        log('a line').then(() => (value === 'dead' ? Promise.reject(new Reject('no')) : 42)),
      QUIETLY,
    )
    await failureOf(queue.result('dead'))
    await worker.stop()
    await queue.sendMany([
      { value: 'late', id: 'late', priority: 9 },
      { value: 'soon', id: 'soon', priority: 1 },
      { value: 'now', id: 'now' },
      { value: '', id: 'gone' },
      { value: '', id: 'later', delay: '1h' },
    ])
    await queue.remove('gone')

    const from = `--from kafka://localhost:${source.kafkaPorts[0]}`
    if (way === 'cluster') await copy(`${from} --to ${target.url} --finish`)
    else {
      const folder = mkdtempSync(join(tmpdir(), 'dmq-tracked-'))
      t.after(() => rmSync(folder, { recursive: true }))
      await copy(`${from} --to ${folder}`)
      await copy(`--from ${folder} --to ${target.url} --finish`)
    }
    const copied = there.queue<string>('mails')
    assert.deepEqual(
      [await copied.result('done'), await copied.log('done'), await idsIn(copied, 'failed')],
      [42, ['a line'], ['dead']],
    )
    const ran: string[] = []
    copied.work(({ value }) => void ran.push(value))
    await copied.result('late')
    assert.deepEqual(
      [ran, (await storedStatus(copied, 'later'))?.state, await storedStatus(copied, 'gone')],
      [['now', 'soon', 'late'], 'delayed', null],
    )
  })

test('senders add, workers tell of their own jobs, and only --manage reads results; an operator sees no contents', async () => {
  const users = {
    sender: { password: 'secret', send: ['mails'] },
    runner: { password: 'secret', work: ['mails'] },
    manager: { password: 'secret', manage: ['mails'] },
    operator: { password: 'secret', roles: ['operator'] },
  } as const
  await using scene = await Scene.start({ security: { users }, queues: { mails: {} } })
  const as = (user: string) => scene.connect({ user, password: 'secret' }).queue('mails')
  const [sender, runner, manager, operator] = Object.keys(users).map(as) as [
    Queue<unknown>,
    Queue<unknown>,
    Queue<unknown>,
    Queue<unknown>,
  ]
  const [id, refused] = await Promise.all([
    sender.send('private', { name: 'invoice' }),
    failureOf(sender.purge({ state: 'completed' })),
  ])
  assert.equal(refused.code, 'TOPIC_AUTHORIZATION_FAILED')
  await sender.send(1, { id: 'later', delay: '1h' })
  await sender.cancel('later')
  runner.work(job => job.progress('half').then(() => 'a secret'), { onError: assert.ifError })
  assert.deepEqual([await manager.result(id), await storedStatus(manager, 'later')], ['a secret', null])

  for (const queue of [sender, runner])
    for (const call of [storedStatus(queue, id), queue.result(id), queue.events()].map(failureOf))
      assert.equal((await call).code, 'TOPIC_AUTHORIZATION_FAILED')
  assert.equal((await failureOf(runner.send(1))).code, 'TOPIC_AUTHORIZATION_FAILED')
  for (const seen of [await storedStatus(operator, id), await operator.job(id)])
    assert.doesNotMatch(JSON.stringify(seen), /private|invoice|half|secret/)
  assert.equal((await storedStatus(operator, id))?.state, 'completed')
  const change = (one: object) =>
    ask(
      'POST',
      `${scene.cluster.urls[0]}/api/v1/storage/queues/mails/tracked/change`,
      { changes: [one] },
      { authorization: `Basic ${btoa('operator:secret')}` },
    )
  assert.equal((await change({ update: { id, value: 'forged' } })).status, 403)
  assert.equal((await change({ move: { id, priority: 3 } })).status, 200)
  assert.equal((await failureOf(operator.result(id))).code, 'TOPIC_AUTHORIZATION_FAILED')
})

test('the command line sends a job, and shows its status, log, result and events as text', async () => {
  await using cluster = await InnerCluster.start()
  await using connection = connectTo(cluster)
  const dmq = (line: string) => cluster.dmq(...line.split(' '))
  await dmq('queue create reports --history 1d')
  assert.match(await dmq('job send reports --value 5 --id may --job-name monthly --priority 2'), /1 job sent/)
  assert.match(await dmq('job list reports --state available'), /may +monthly +available /)
  connection.queue('reports').work(job => job.log('\x1b[2Jpage 1').then(() => ({ pages: 1 })))
  assert.match(await dmq('job wait reports may --wait 2m'), /^\{"pages":1\}/)
  assert.match(await dmq('job show reports may'), /name +monthly.*state +completed.*result +\{"pages":1\}/s)
  assert.match(await dmq('job log reports may'), /^\\\w+\[2Jpage 1/)
  assert.match(
    await dmq('job events reports --after 0 --no-follow'),
    /added +may +monthly.*active +may.*completed +may/s,
  )
  assert.match(await dmq('queue describe reports'), /\ncompleted +1\n/)
  assert.match(await dmq('job remove reports may'), /had completed, and is removed/)
})

test('a disk that is nearly full takes no new job, but lets a scheduler go on, and a queue be emptied', async t => {
  await using cluster = await InnerCluster.start()
  const app = new Application(
    bullmq,
    dmqBackend({
      urls: cluster.storage[0]!.url,
      timeoutMs: PATIENTLY.withinMs,
    }),
  )
  const queue = app.queue('ticks')
  await queue.upsertJobScheduler('tick', { every: HOUR_MS })
  await until('its first job waits', async () => (await new QueueScene(cluster).jobs('ticks')).length === 1)
  t.mock.getter(cluster.nodes.running[0]!.broker, 'writeFault', () => 'the disk is nearly full')
  assert.equal((await failureOf(queue.add('a', {}))).code, 'KAFKA_STORAGE_ERROR')
  await new Promise(resolve => app.worker('ticks', async () => {}).on('completed', resolve))
  assert.deepEqual([await queue.getDelayedCount(), (await queue.clean(-HOUR_MS, 0)).length], [1, 1])
  await queue.obliterate()
  assert.deepEqual([await queue.count(), await queue.isPaused()], [0, false])
  await app.close()
})

test('a large purge frees its disk on each replica', async () => {
  await using cluster = await InnerCluster.start(2)
  await using dmq = connectTo(cluster)
  const queue = await dmq.createQueue('imports', { replicationFactor: 2 })
  await queue.sendMany(Array.from({ length: 60 }, () => ({ value: 'x'.repeat(100_000) })))
  const brokers = cluster.nodes.running.map(({ broker }) => broker)
  const bytes = () =>
    brokers.map(broker => broker.hosted(broker.clusterView.image.topic('imports.scheduled')!.id, 0)!.bytes)
  assert.ok(bytes().every(own => own > 6_000_000))
  await queue.purge()
  await until('the jobs have left the disks', async () => {
    for (const { compactor } of brokers) await compactor.runDueWork()
    return bytes().every(own => own < 100_000)
  })
})

test('a disk without room for the ends of jobs hands out none, says so, and lets a purge through', async t => {
  await using cluster = await InnerCluster.start()
  await using dmq = connectTo(cluster)
  const queue = await dmq.createQueue('imports')
  await queue.sendMany([{ value: 1 }, { value: 2, key: 'big' }])
  const { broker } = cluster.nodes.running[0]!
  t.mock.getter(broker, 'writeFault', () => 'the disk is nearly full')
  const reserve = t.mock.method(broker, 'hasReserveFor', () => false)
  const { body } = await ask('POST', `${cluster.storage[0]!.url}/api/v1/storage/queues/imports/receive`, {
    waitMs: 0,
  })
  assert.deepEqual(body.records, [])
  const findings = (await cluster.read('/explain/group/imports')).body
  assert.match(JSON.stringify(findings), /QUEUE_LACKS_DISK.*nearly full.*dmq explain/)
  await queue.purge({ key: 'big' })
  const ran = Promise.withResolvers()
  queue.work(({ value }) => ran.resolve(value), QUIETLY)
  reserve.mock.restore()
  assert.equal(await ran.promise, 1)
})
