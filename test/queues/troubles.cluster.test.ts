// One queue's trouble stays in that queue, and a finished job is finished. The simulator has poison jobs and backlogs.

import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect, Reject } from '../../packages/dmq-queue/src/index.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { asRoot, mountSmallDisk } from '../harness/small-disk.ts'
import { until } from '../harness/until.ts'
import { PATIENTLY, QUIETLY, Scene } from '../queue-client/scene.ts'
import { HOUR_MS, QueueScene, served } from './queue-scene.ts'

const MIB = 1024 * 1024
const numbers = (count: number) => Array.from({ length: count }, (_, n) => n)

test('a partition without a leader: the events of the others run, and its own when it is back', async () => {
  await using scene = await Scene.start({ brokers: 3 })
  const { cluster } = scene
  await cluster.createTopic('events', { partitions: 3, replicas: 1 })
  await cluster.createQueue('split', { topic: 'events', lockMs: HOUR_MS })
  const own = await cluster.leader('split.scheduled')
  const leaders = await Promise.all([0, 1, 2].map(partition => cluster.leader('events', partition)))
  const lost = leaders.findIndex(({ id }) => id !== own.id)
  const away = leaders[lost]!
  const healthy = [0, 1, 2].filter(partition => leaders[partition]!.id !== away.id)
  await away.kill()

  const runs: unknown[] = []
  const errors: unknown[] = []
  scene
    .connect({ urls: cluster.urls.filter((_, i) => i + 1 !== away.id) })
    .queue('split')
    .work(({ value }) => void runs.push(value), {
      concurrency: 4,
      onError: (error, job) => job && errors.push(error),
    })
  await cluster.produce(
    'events',
    ...numbers(100).map(n => ({ partition: healthy[n % healthy.length]!, value: `${n}` })),
  )
  await until('the healthy partitions are done', async () => runs.length === 100)
  await away.start()
  await cluster.produce('events', ...numbers(10).map(n => ({ partition: lost, value: `${100 + n}` })))
  await cluster.drained('split', PATIENTLY)
  assert.deepEqual([runs.length, new Set(runs).size, errors], [110, 110, []])
})

test('a late acceptance is lost for a dead job, also after its redrive', async () => {
  await using cluster = await InnerCluster.start(1)
  const scene = new QueueScene(cluster)
  await scene.create({ name: 'late', attempts: 2, backoff: 'off' })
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
  await scene.create({ name: 'moved' })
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

  const limit = (maxRunning: number, key: string) =>
    served(() =>
      ask(
        'POST',
        `${cluster.storage[0]!.url}/api/v1/storage/queues/moved/limits`,
        { maxRunning },
        { 'idempotency-key': key },
      ),
    )
  await limit(3, 'early')
  await limit(5, 'later')
  await limit(3, 'early')
  assert.equal((await scene.describe('moved')).settings!.maxRunning, 5)
})

test('the configs of all brokers are the defaults of queues', async () => {
  await using cluster = await InnerCluster.start(1)
  const scene = new QueueScene(cluster)
  await scene.write('PATCH', '/configs', { config: { 'group.share.record.lock.duration.ms': 600_000 } })
  await scene.write('POST', '/queues', { name: 'usual' })
  await scene.create({ name: 'own' })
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
