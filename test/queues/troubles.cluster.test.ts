// One queue's trouble stays in that queue, and a finished job is finished. The simulator has poison jobs and backlogs.

import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect, Reject } from '../../src/clients/queue-library/index.ts'
import { asRoot, mountSmallDisk } from '../cluster/small-disk.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { PATIENTLY, QUIETLY, Scene } from '../queue-client/scene.ts'
import { HOUR_MS, QueueScene, served } from './queue-scene.ts'

const MIB = 1024 * 1024
const numbers = (count: number) => Array.from({ length: count }, (_, n) => n)

test('a partition without a leader: a worker goes on with the others, and its outcomes there wait', async () => {
  await using scene = await Scene.start({ brokers: 3 })
  const { cluster } = scene
  await cluster.createTopic('split', { partitions: 3, replicas: 1 })
  await cluster.createQueue('split', { direct: false, lockMs: HOUR_MS })
  const away = await cluster.leader('split', 2)
  for (const partition of [0, 1, 2])
    await cluster.produce(
      'split',
      ...numbers(partition === 2 ? 10 : 0).map(n => ({ partition, value: `${n}` })),
    )
  const gate = Promise.withResolvers<void>()
  const runs: number[] = []
  const urls = cluster.urls.filter((_, i) => i + 1 !== away.id)
  const errors: unknown[] = []
  const handler = async ({ partition }: { partition: number }) => {
    runs.push(partition)
    await gate.promise
  }
  scene
    .connect({ urls })
    .queue('split')
    .work(handler, { concurrency: 4, onError: (error, job) => job && errors.push(error) })
  await until('four jobs run', async () => runs.length === 4)
  await away.kill()
  gate.resolve()

  await cluster.produce('split', ...numbers(100).map(n => ({ partition: n % 2, value: `${n}` })))
  await until('the healthy partitions are done', async () => runs.length === 104)
  await away.start()
  await cluster.drained('split', PATIENTLY)
  assert.deepEqual([runs.length, errors], [110, []])
})

test('late acceptances: finish a job that another worker holds, and are lost for a dead one and after its redrive', async () => {
  await using cluster = await InnerCluster.start(1)
  const scene = new QueueScene(cluster)
  await scene.createOnTopic({ name: 'late', attempts: 2, backoff: 'off' })
  await scene.send('late', ['finished'])
  const [first] = await scene.take('late', 1, { worker: 'slow', lockMs: 1_000 })
  await scene.take('late', 1, { worker: 'next' })
  for (const _ of [1, 2]) assert.deepEqual(await scene.acknowledge('late', { accept: [first!.receipt] }), [])
  assert.deepEqual(await scene.jobs('late'), [])

  await scene.send('late', ['dies'])
  await scene.take('late', 1, { lockMs: 1_000 })
  const [{ receipt }] = (await scene.take('late', 1, { lockMs: 1_000 })) as [any]
  await scene.untilDead('late', 1)
  assert.deepEqual(await scene.acknowledge('late', { accept: [receipt] }), [receipt])
  await scene.write('POST', '/queues/late/redrive', {})
  assert.deepEqual(await scene.acknowledge('late', { accept: [receipt] }), [receipt])
  assert.equal((await scene.take('late', 1))[0]!.value, 'dies')
})

test('late originals: undo neither a later move nor a later resume', async () => {
  await using cluster = await InnerCluster.start(1)
  const scene = new QueueScene(cluster)
  await scene.createOnTopic({ name: 'moved' })
  await scene.schedule('moved', 'id', HOUR_MS)
  const url = cluster.storage[0]!.url
  await using connection = connect({ urls: url })
  const move = (version: number) =>
    ask(
      'POST',
      `${url}/api/v1/storage/schedules/moved.scheduled/move`,
      { id: 'id', delayMs: 0 },
      { 'x-schedule-version': `${version}` },
    )
  const version = await until('a version', async () => (await move(0)).body.error.details?.version)
  const dueAt = await connection.queue('moved').reschedule('id', { delay: '1d' })
  assert.equal((await move(version)).body.error.code, 'VERSION_CHANGED')
  assert.equal(
    (await scene.atStorage('GET', '/schedules/moved.scheduled?id=id')).jobs[0].dueAt,
    dueAt!.getTime(),
  )

  const pause = () =>
    served(() =>
      ask('POST', `${cluster.url}/api/v1/metadata/queues/moved/pause`, undefined, {
        'idempotency-key': 'one',
      }),
    )
  await pause()
  await scene.write('POST', '/queues/moved/resume')
  await pause()
  assert.equal((await scene.describe('moved')).isPaused, false)
})

test('the configs of all brokers are the defaults of share groups', async () => {
  await using cluster = await InnerCluster.start(1)
  const scene = new QueueScene(cluster)
  await scene.write('PATCH', '/configs', { config: { 'group.share.record.lock.duration.ms': 600_000 } })
  await scene.write('POST', '/queues', { name: 'usual' })
  await scene.createOnTopic({ name: 'own' })
  for (const [name, lockMs] of [
    ['usual', 600_000],
    ['own', HOUR_MS],
  ] as const) {
    await scene.send(name, ['job'])
    assert.equal((await scene.take(name, 1))[0]!.lockMs, lockMs)
  }
})

test('a full disk: a dead job gets its dead letter, so that retention can go on', asRoot, async t => {
  await using cluster = await Cluster.prepare({
    metadata: 1,
    storage: 1,
    args: ['--min-free-bytes', `${30 * MIB}`],
  })
  const node = cluster.storage[0]!
  using disk = mountSmallDisk(node.folder, 200 * MIB)
  if (disk === null) return t.skip('this machine does not allow a mount')
  await cluster.startAll()
  await cluster.dmq('queue', 'create', 'jobs')
  await using connection = connect({ urls: node.url, timeoutMs: PATIENTLY.withinMs })
  const queue = connection.queue('jobs')
  await queue.send('dies')
  const other = join(node.folder, 'something-else')
  writeFileSync(other, Buffer.alloc(150 * MIB))
  await until('the disk is full', async () =>
    /nearly full/.test(await (await fetch(`${node.url}/health/ready`)).text()),
  )

  const worker = queue.work(() => Promise.reject(new Reject('no good')), QUIETLY)
  await until('the job is dead', async () => {
    const { body } = await ask('GET', `${node.url}/api/v1/storage/queues/jobs`)
    return body.dead === 1 && body.lag === 0
  })
  await worker.stop()
  rmSync(other)
  await node.end('SIGKILL')
})
