// A tracked job has a status, a record and perhaps a dead letter. Whatever happens to one of them, only a success completes it.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../src/clients/bullmq-backend/index.ts'
import { connect, type Queue, Reject } from '../../src/clients/queue-library/index.ts'
import { RUN_HEADER } from '../../src/shared/protocol/rest/tracked-limits.ts'
import { LetterStatuses } from '../../src/storage-node/jobs/dead/letter-statuses.ts'
import { LeaderClient } from '../../src/storage-node/kafka-api/leader-client.ts'
import { DEATHS_MAX } from '../../src/storage-node/queues/recent-deaths.ts'
import { Application } from '../bullmq/application.ts'
import { copy } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { workShared } from '../harness/kafka/share-worker.ts'
import { storedStatus, storedStatuses } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, jobsInTopic, PATIENTLY, QUIETLY } from '../queue-client/scene.ts'
import { DeliveryScene } from './delivery-scene.ts'
import { callAt, interceptCall } from './leader-calls.ts'

async function start() {
  const cluster = await InnerCluster.start()
  const urls = cluster.storage.map(({ url }) => url)
  const connection = connect({ urls, timeoutMs: PATIENTLY.withinMs })
  const app = new Application(
    bullmq,
    dmqBackend({ urls, timeoutMs: PATIENTLY.withinMs, newQueues: { direct: false } }),
  )
  return {
    cluster,
    connection,
    app,
    scene: new DeliveryScene(cluster),
    from: `--from kafka://localhost:${cluster.kafkaPorts[0]}`,
    trackedOf: (queue: string) =>
      cluster.nodes.running
        .flatMap(({ jobs }) => [...jobs.schedules.all])
        .find(({ schedule }) => schedule.targetName === queue)!.tracked,
    async [Symbol.asyncDispose]() {
      await app.close()
      await connection[Symbol.asyncDispose]()
      await cluster[Symbol.asyncDispose]()
    },
  }
}

const jobsOf = (...ids: string[]) => ids.map(id => ({ id, value: id }))
const inTopic = (queue: Queue<any>, count: number) =>
  until(`${count} jobs are in the topic`, async () => (await jobsInTopic(queue)).length === count)
const positionOf = async (it: Awaited<ReturnType<typeof start>>, id: string) =>
  (await callAt(it.trackedOf('mails'), 'read', { body: { ids: [id] } })).jobs[0]?.position
const deadOf = async (queue: Queue<any>) =>
  (await Array.fromAsync(queue.jobs({ state: 'dead' }))).map(({ id }) => id).sort()

/** Runs these jobs, each of which must have the result of this run. */
async function runAll(queue: Queue<string>, ids: string[]): Promise<string[]> {
  const ran: string[] = []
  await using _ = queue.work(({ value }) => ran.push(value) && `did ${value}`)
  for (const id of ids) assert.equal(await queue.result(id), `did ${id}`)
  return ran.sort()
}

async function rejectAll(queue: Queue<string>, ...ids: string[]): Promise<void> {
  await queue.sendMany(jobsOf(...ids))
  await using _ = queue.work(() => Promise.reject(new Reject('no')), QUIETLY)
  for (const id of ids) await failureOf(queue.result(id))
}

describe('a retry is the same job', () => {
  test('its attempts are told apart in partitions whose locks have the same numbers', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 2,
      track: true,
      backoffMs: 0,
    })
    const tracked = await queue.send('a', { id: 'a' }).then(() => it.trackedOf('mails'))
    const tokens: number[] = []
    for (const outcome of ['released', 'failed'] as const) {
      const { run, addedAt } = await until('the run is sent', async () => {
        const status = await tracked.store.statusAt(tracked.store.rowOf('status', 'a'))
        return status?.list === 'waiting' && status
      })
      const { position } = (await callAt(tracked, 'read', { body: { ids: ['a'] } })).jobs[0]!
      const job = {
        ...position!,
        id: 'a',
        run: `${run} ${addedAt} 0`,
        stateEpoch: 0,
        lock: 5,
        deliveryCount: 1,
        isRedriven: false,
      }
      const [begun]: any[] = await callAt(tracked, 'begin', { worker: 'w', wanted: 0, jobs: [job] })
      tokens.push(begun.status.lock)
      const end = { id: 'a', lock: begun.status.lock, outcome }
      await callAt(tracked, 'change', { body: { changes: [{ end }] } })
    }
    const { state, failures } = (await storedStatus(queue, 'a'))!
    assert.deepEqual([tokens, state, failures.length], [[5, 6], 'failed', 2])
  })

  test('runId and dueAt stay, however the job was sent', async () => {
    await using it = await start()
    await it.connection.createQueue('mails', { direct: false, track: true, backoff: 'fixed', backoffMs: 20 })
    const [plain, tracking] = [
      it.connection.queue<string>('mails'),
      it.connection.queue<string>('mails', { track: true }),
    ]
    await plain.send('plain')
    await plain.send('delayed', { delay: '10ms' })
    await tracking.send('tracked')
    await tracking.send('tracked and delayed', { delay: '10ms' })
    await it.scene.send('mails', [{ value: '"produced"' }])
    const seen: Record<string, string[]> = {}
    await using _ = plain.work(({ value, runId, dueAt }) => {
      seen[value] ??= []
      if (seen[value].push(`${runId} ${dueAt}`) < 3) throw new Error('again')
    }, QUIETLY)
    await until('all have had three attempts', async () => Object.values(seen).flat().length === 15)
    for (const [value, keys] of Object.entries(seen)) assert.deepEqual(keys, Array(3).fill(keys[0]), value)
  })

  test('a repeating job skips, and an id stays taken, while a job waits for its retry', async () => {
    await using it = await start()
    await it.connection.createQueue('mails', {
      direct: false,
      track: true,
      backoff: 'fixed',
      backoffMs: 20 * HOUR_MS,
    })
    const queue = it.connection.queue<string>('mails')
    const ran: string[] = []
    await using _ = queue.work(({ value }) => Promise.reject(new Error(`${ran.push(value)}`)), QUIETLY)
    await queue.send('unique', { id: 'once', unique: 'untilDone' })
    await queue.repeat('tick', 'tick', { every: '1s', overlap: 'skip' })
    await until('both wait for their retries', async () => (await queue.counts()).tracked?.delayed === 2)
    await until(
      'the queue has finished their records',
      async () => (await it.scene.jobs('mails')).length === 0,
    )
    const skipped = async () => (await queue.repeats())[0]!.skipped
    const before = await skipped()
    await queue.send('duplicate', { id: 'once', unique: 'untilDone' })
    await until('more runs are skipped', async () => (await skipped()) > before + 1)
    assert.deepEqual(ran.sort(), ['tick', 'unique'])
  })
})

test('a record that has got its status beside a job with its id keeps that status when the id is free again', async () => {
  await using it = await start()
  const queue = await it.connection.createQueue<string>('mails', {
    direct: false,
    partitions: 1,
    track: true,
  })
  await queue.send('first', { id: 'a' })
  const [first] = await it.scene.take('mails', 1)
  await it.scene.send('mails', [{ value: '"second"', headers: [{ name: 'dmq-job-id', value: 'a' }] }])
  const [second] = await it.scene.take('mails', 1)
  await it.scene.accept('mails', [first!])
  await it.scene.acknowledge('mails', { release: [{ receipt: second!.receipt, counts: false }] })
  const [again] = await it.scene.take('mails', 1)
  assert.deepEqual([second!.status!.id, again!.status!.id], ['a~0-1', 'a~0-1'])
  assert.equal((await queue.job('a'))!.value, 'first')
})

describe('a backup that has the record of a job, and an older schedule', () => {
  /** Writes the newest record of one queue to another, whose schedule has not made it. */
  async function copyRecord(
    it: Awaited<ReturnType<typeof start>>,
    from: string,
    change = (run: string) => run,
  ) {
    const { key, value, headers } = (await it.scene.records(from)).at(-1)!
    const own = headers.map(one =>
      one.name === RUN_HEADER ? { ...one, value: change(`${one.value}`) } : one,
    )
    await it.scene.send('mails', [{ key, value, headers: own }])
  }
  const ofAnotherEra = (run: string) => run.replace(/^\S+/, 'later.1')

  test('a job that was added meanwhile keeps its attempts, backoff and priority', async () => {
    await using it = await start()
    const [original, restored] = await Promise.all(
      ['original', 'mails'].map(name =>
        it.connection.createQueue<string>(name, { direct: false, track: true, attempts: 1 }),
      ),
    )
    await original!.send('a', { id: 'a', attempts: 3, backoff: 'off', priority: 5 })
    await inTopic(original!, 1)
    await copyRecord(it, 'original', ofAnotherEra)
    await using _ = restored!.work(
      ({ attempt }) => (attempt < 3 ? Promise.reject(new Error('not yet')) : attempt),
      QUIETLY,
    )
    assert.equal(await restored!.result('a'), 3)
    assert.equal((await restored!.job('a'))!.priority, 5)
  })

  test('a dead job that was retried meanwhile has all its attempts', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', { direct: false, track: true })
    await rejectAll(queue, 'a')
    await copyRecord(it, 'mails', ofAnotherEra)
    const attempt = Promise.withResolvers<number>()
    await using _ = queue.work(job => attempt.resolve(job.attempt))
    assert.equal(await attempt.promise, 1)
  })
})

describe('a job whose record is gone runs again', () => {
  test('and keeps its place among those with its priority', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    const ids = ['a', 'b', 'c', 'd']
    await queue.sendMany(jobsOf(...ids).map(job => ({ ...job, priority: 1 })))
    await inTopic(queue, 1)
    const { jobs, broker } = it.cluster.nodes.running[0]!
    const topicId = broker.clusterView.image.topic('mails')!.id
    await jobs.leaders.change('mails', 'remove', [{ topicId, partition: 0, offset: 0 }])
    await it.scene.arrived('mails', 2)
    assert.equal((await storedStatuses(queue, { state: 'prioritized' }))[0]!.id, 'a')
  })

  test('after a purge that has dropped only its record, and the metric counts that', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    await queue.sendMany(jobsOf('a', 'b'))
    await inTopic(queue, 2)
    const { jobs, broker } = it.cluster.nodes.running[0]!
    const topicId = broker.clusterView.image.topic('mails')!.id
    await jobs.leaders.change(
      'mails',
      'remove',
      [0, 1].map(offset => ({ topicId, partition: 0, offset })),
    )
    assert.deepEqual(await runAll(queue, ['a', 'b']), ['a', 'b'])
    const metrics = await (await fetch(`${it.cluster.storage[0]!.url}/metrics`)).text()
    assert.match(metrics, /^dmq_schedule_repaired_jobs_total\{.*\} 2$/m)
  })

  test('but not if it is removed while its record is looked for', async t => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    await queue.sendMany(jobsOf('removed', 'kept'))
    await inTopic(queue, 2)
    const tracked = it.trackedOf('mails')
    const writeEach = tracked.store.writeEach.bind(tracked.store)
    t.mock.method(tracked.store, 'writeEach', async (items: any[], work: any, done: any) => {
      if (items.some(item => item?.finding === 'gone'))
        await callAt(tracked, 'change', { body: { changes: [{ remove: { id: 'removed' } }] } })
      return writeEach(items, work, done)
    })
    const { jobs, broker } = it.cluster.nodes.running[0]!
    const topicId = broker.clusterView.image.topic('mails')!.id
    await jobs.leaders.change(
      'mails',
      'remove',
      [0, 1].map(offset => ({ topicId, partition: 0, offset })),
    )
    assert.deepEqual([await runAll(queue, ['kept']), await storedStatus(queue, 'removed')], [['kept'], null])
  })

  test('after its queue was deleted, and created again at the end of its topic', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', { direct: false, track: true })
    await queue.sendMany(jobsOf('a', 'b'))
    await inTopic(queue, 2)
    await it.cluster.dmq('queue', 'delete', 'mails', '--keep-topics', '--yes')
    await it.cluster.dmq('queue', 'create', 'mails', '--no-direct', '--from', 'latest')
    assert.deepEqual(await runAll(queue, ['a', 'b']), ['a', 'b'])
  })

  test('after a restore to a time before a purge', async t => {
    await using it = await start()
    const folder = mkdtempSync(join(tmpdir(), 'dmq-tracked-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const queue = await it.connection.createQueue<string>('mails', { direct: false, track: true })
    await queue.sendMany(jobsOf('a', 'b'))
    await until(
      'their statuses know their records',
      async () => (await it.scene.describe('mails')).tracked?.unsent === 0,
    )
    const before = new Date(Date.now() + HOUR_MS / 4).toISOString()
    await it.scene.advance(HOUR_MS / 2)
    await queue.purge({ state: 'available' })
    await copy(`${it.from} --to ${folder}`)
    await copy(
      `--from ${folder} --to ${it.cluster.url} --finish --topic mails --rename mails=then --until ${before}`,
    )
    assert.deepEqual(await runAll(it.connection.queue('then'), ['a', 'b']), ['a', 'b'])
  })
})

describe('share consumers', () => {
  const consume = (
    cluster: InnerCluster,
    signal: AbortSignal,
    judge: (value: string) => Promise<void> | void,
  ) =>
    workShared({
      ports: cluster.kafkaPorts,
      group: 'mails',
      topic: 'mails',
      maxRecords: 1,
      signal,
      async judge(records) {
        for (const { record } of records) await judge(JSON.parse(`${record!.value}`))
        return records.map(record => ({ ...record, type: 'accept' }))
      },
      confirmed() {},
    })

  test('an acceptance outlives the leader that has taken it, and a dropped record beside it still runs', async t => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    await queue.sendMany(jobsOf('dropped', 'accepted'))
    await inTopic(queue, 2)
    t.mock.method(it.trackedOf('mails').onTopic!.reconciler, 'check', async () => ({ ended: 0, unknown: 0 }))
    const { jobs, broker } = it.cluster.nodes.running[0]!
    await jobs.leaders.change('mails', 'remove', [
      { topicId: broker.clusterView.image.topic('mails')!.id, partition: 0, offset: 0 },
    ])
    const stop = new AbortController()
    const working = consume(it.cluster, stop.signal, () => {})
    await until('the queue is empty', async () => (await it.scene.describe('mails')).partitions[0]!.lag === 0)
    stop.abort()
    await working
    await it.scene.bounce(1, ['mails', 'mails.scheduled'])
    assert.equal(await queue.result('accepted'), undefined)
    assert.deepEqual(await runAll(queue, ['dropped']), ['dropped'])
  })

  test('more rejections than a partition remembers deaths fail their jobs, and repeat none', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    const count = DEATHS_MAX + 200
    await queue.sendMany(jobsOf(...Array.from({ length: count }, (_, i) => `${i}`)))
    await until('all are sent', async () => (await it.scene.describe('mails')).tracked?.unsent === 0)
    it.trackedOf('mails').stop()
    const stop = new AbortController()
    const working = workShared({
      ports: it.cluster.kafkaPorts,
      group: 'mails',
      topic: 'mails',
      maxRecords: 500,
      signal: stop.signal,
      judge: records => records.map(record => ({ ...record, type: 'reject' })),
      confirmed() {},
    })
    await it.scene.untilDead('mails', count)
    stop.abort()
    await working
    await it.scene.bounce(1, ['mails', 'mails.scheduled'])
    assert.equal((await failureOf(queue.result('0'))).code, 'JOB_FAILED')
    assert.equal(it.trackedOf('mails').onTopic!.reconciler.repairs, 0)
  })

  test('the acceptance of another record at its position does not complete a job', async t => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    await queue.sendMany(jobsOf('a'))
    await until('the run is sent', () => positionOf(it, 'a'))
    const check = t.mock.method(it.trackedOf('mails').onTopic!.reconciler, 'check', async () => ({
      ended: 0,
      unknown: 0,
    }))
    await it.cluster.dmq('queue', 'delete', 'mails', '--keep-topics', '--yes')
    await it.cluster.dmq('topic', 'delete', 'mails')
    await it.cluster.dmq('queue', 'create', 'mails', '--no-direct', '--partitions', '1')
    await it.scene.send('mails', [{ value: '"other"' }])
    const stop = new AbortController()
    const working = consume(it.cluster, stop.signal, () => {})
    await until('the queue is empty', async () => (await it.scene.describe('mails')).partitions[0]!.lag === 0)
    stop.abort()
    await working
    check.mock.restore()
    assert.deepEqual(await runAll(queue, ['a']), ['a'])
  })

  test('a job that one holds is not taken back for a more urgent one', async t => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', { direct: false, partitions: 1 })
    await queue.send('slow', { id: 'slow', priority: 9 })
    const [got, goOn, stop] = [[] as string[], Promise.withResolvers<void>(), new AbortController()]
    const working = consume(it.cluster, stop.signal, value =>
      got.push(value) === 1 ? goOn.promise : undefined,
    )
    await until('the consumer has it', async () => got.length === 1)
    const recall = t.mock.method(it.trackedOf('mails').onTopic!.reconciler, 'recall')
    await queue.send('urgent', { id: 'urgent', priority: 1 })
    await until('a recall has ended', async () => recall.mock.callCount() > 1)
    goOn.resolve()
    await Promise.all([queue.result('slow'), queue.result('urgent')])
    stop.abort()
    await working
    assert.deepEqual(got, ['slow', 'urgent'])
  })
})

describe("an operator's command changes queue, status and dead letter alike", () => {
  test('a redriven job waits, and does not run once it is removed', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', { direct: false, track: true })
    await rejectAll(queue, 'removed', 'kept')
    await it.scene.untilDead('mails', 2)
    await it.cluster.dmq('queue', 'redrive', 'mails')
    assert.deepEqual(
      [(await storedStatus(queue, 'kept'))?.state, await queue.remove('removed'), await deadOf(queue)],
      ['waiting', true, []],
    )
    assert.deepEqual(await runAll(queue, ['kept']), ['kept'])
  })

  test('a redrive drops the letter of a job that has been retried, and a purge by filter takes the status too', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', { direct: false, track: true })
    await rejectAll(queue, 'retried', 'dropped')
    await it.scene.untilDead('mails', 2)
    await callAt(it.trackedOf('mails'), 'change', {
      body: { changes: [{ move: { id: 'retried', delayMs: HOUR_MS } }] },
    })
    await it.cluster.dmq('queue', 'purge', 'mails', '--dead', '--search', 'dropped', '--yes')
    const { reopened, repeated } = await it.scene.write('POST', '/queues/mails/redrive', {})
    assert.deepEqual(
      [
        reopened,
        repeated,
        (await storedStatus(queue, 'retried'))?.state,
        await storedStatus(queue, 'dropped'),
        await deadOf(queue),
      ],
      [0, 1, 'delayed', null, []],
    )
  })

  test('a job whose status expires during a redrive keeps its dead letter', async t => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', { direct: false, track: true })
    await rejectAll(queue, 'expired', 'kept')
    await it.scene.untilDead('mails', 2)
    const { judge } = LetterStatuses.prototype
    const judging = t.mock.method(LetterStatuses.prototype, 'judge', async function (this: any, all: any) {
      const judged = await judge.call(this, all)
      if ([...judged.failed.values()].includes('expired'))
        await callAt(it.trackedOf('mails'), 'change', {
          body: { changes: [{ remove: { id: 'expired', isSilent: true } }] },
        })
      return judged
    })
    const { reopened } = await it.scene.write('POST', '/queues/mails/redrive', {})
    assert.deepEqual([reopened, await deadOf(queue)], [1, ['expired']])
    judging.mock.restore()
    await it.cluster.dmq('queue', 'redrive', 'mails')
    assert.deepEqual(await runAll(queue, ['expired', 'kept']), ['expired', 'kept'])
  })

  test('a removal takes the status of a job that is added while it is searched for', async t => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    const { tracked } = it.cluster.nodes.running[0]!.jobs
    interceptCall(t, tracked, 'read', async read => {
      const answer = await read()
      await queue.sendMany(jobsOf('a'))
      await inTopic(queue, 1)
      return answer
    })
    const { isChanged } = await it.scene.atStorage('POST', '/queues/mails/remove', { id: 'a' })
    assert.deepEqual([isChanged, await storedStatus(queue, 'a')], [true, null])
  })

  test('a retry before the queue has heard of the failure leaves no dead letter', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
      lockMs: HOUR_MS,
    })
    await queue.sendMany(jobsOf('a'))
    const [job] = await it.scene.take('mails', 1)
    const { followUps } = await callAt(it.trackedOf('mails'), 'change', {
      body: { changes: [{ end: { id: 'a', lock: job!.status!.lock!, outcome: 'failed' } }] },
    })
    await queue.retry('a')
    await it.cluster.nodes.running[0]!.jobs.tracked.followUp('mails', followUps)
    assert.deepEqual(await runAll(queue, ['a']), ['a'])
    await it.scene.drained('mails')
    assert.deepEqual(await deadOf(queue), [])
  })

  test('a retry while the dead letter is being written takes that letter too', async t => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    const { append } = LeaderClient.prototype
    const [begun, goOn, written] = [0, 1, 2].map(() => Promise.withResolvers<void>())
    t.mock.method(
      LeaderClient.prototype,
      'append',
      async function (this: LeaderClient, ...given: Parameters<typeof append>) {
        if (given[0] !== 'dlq.mails') return append.apply(this, given)
        begun!.resolve()
        await goOn!.promise
        return append.apply(this, given).finally(written!.resolve)
      },
    )
    await rejectAll(queue, 'a')
    await begun!.promise
    const retrying = queue.retry('a')
    await until('its record is finished', async () =>
      (await it.scene.jobs('mails')).every(({ offset }) => offset > 0),
    )
    // A retry that does not wait for the letter has ended before these.
    await Promise.race([retrying, deadOf(queue).then(() => deadOf(queue))])
    goOn!.resolve()
    await Promise.all([retrying, written!.promise])
    assert.deepEqual(await deadOf(queue), [])
  })

  test('a retry or removal of a failed job leaves the job that has its position in a new topic', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', {
      direct: false,
      partitions: 1,
      track: true,
    })
    await rejectAll(queue, 'retried', 'removed')
    await it.scene.untilDead('mails', 2)
    await it.cluster.dmq('queue', 'delete', 'mails', '--keep-topics', '--yes')
    await it.cluster.dmq('topic', 'delete', 'mails')
    await it.cluster.dmq('queue', 'create', 'mails', '--no-direct', '--partitions', '1')
    await it.scene.send('mails', [{ value: '"first"' }, { value: '"second"' }])
    await queue.retry('retried')
    await queue.remove('removed')
    await until('the retry is sent', async () => (await it.scene.describe('mails')).tracked?.unsent === 0)
    assert.deepEqual(
      (await it.scene.jobs('mails')).map(({ offset }) => offset),
      [0, 1, 2],
    )
  })

  for (const [state, every] of [
    ['delayed', { pattern: '0 0 1 1 *' }],
    ['waiting', { every: HOUR_MS }],
  ] as const)
    test(`a purge leaves the ${state} job of a job scheduler`, async () => {
      await using it = await start()
      const queue = it.app.queue('digests')
      await queue.upsertJobScheduler('digest', every)
      await queue.add('other', {})
      await it.cluster.dmq('queue', 'purge', 'digests', '--yes')
      assert.deepEqual(
        (await queue.getJobs([state, 'waiting'])).map(({ name }: any) => name),
        ['digest'],
      )
      if (state === 'waiting')
        await new Promise(resolve => it.app.worker('digests', async () => {}).on('completed', resolve))
    })
})

test('a queue is promoted as a whole; one that is only partly promoted waits, and dmq explain says for what', async () => {
  await using source = await start()
  await using target = await start()
  for (const name of ['mails', 'bills']) {
    const queue = await source.connection.createQueue<string>(name, {
      direct: false,
      track: true,
      backoffMs: 0,
    })
    await queue.sendMany(jobsOf('a'))
    const [job] = await source.scene.take(name, 1)
    await source.scene.acknowledge(name, { release: [{ receipt: job!.receipt }] })
    await inTopic(queue, 1)
  }
  await copy(`${source.from} --to ${target.cluster.url}`)
  assert.match(
    await target.cluster.dmq('topic', 'promote', 'mails'),
    /3 topics opened: dlq.mails, mails.scheduled, mails/,
  )
  assert.deepEqual(await runAll(target.connection.queue('mails'), ['a']), ['a'])

  await target.scene.known(target.scene.write('PATCH', '/topics/bills', { config: { 'dmq.copy.of': null } }))
  assert.match(
    await target.cluster.dmq('explain', 'group', 'bills'),
    /bills.scheduled is still the target of dmq copy/,
  )
  const refusal = await until('a worker meets the job', async () => {
    const url = `${target.cluster.storage[0]!.url}/api/v1/storage/queues/bills/receive`
    const { body } = await ask('POST', url, { worker: 'w' })
    assert.deepEqual(body.records ?? [], [])
    return body.error
  })
  assert.match(refusal.message, /bills.scheduled/)
  assert.match(await target.cluster.dmq('topic', 'promote', 'bills'), /2 topics opened/)
  assert.equal((await target.scene.take('bills', 1))[0]!.status?.attempts, 1)
})

test("another queue's backlog takes completed jobs, and no failed ones; the log and dmq explain tell", async t => {
  await using it = await start()
  const payouts = await it.connection.createQueue<string>('payouts', { direct: false, track: true })
  await rejectAll(payouts, 'failed')
  await payouts.sendMany(jobsOf('done'))
  await runAll(payouts, ['done'])
  const imports = await it.connection.createQueue<string>('imports', { direct: false, track: true })
  await imports.send('first')
  await it.scene.advance(HOUR_MS / 30)
  const { schedules } = it.cluster.nodes.running[0]!.jobs
  t.mock.getter(schedules, 'capacity', () => -schedules.jobsMax)
  assert.equal((await failureOf(imports.send('refused'))).code, 'SCHEDULE_FULL')
  assert.deepEqual(
    [(await storedStatus(payouts, 'failed'))?.state, await storedStatus(payouts, 'done')],
    ['failed', null],
  )
  assert.match(
    await it.cluster.dmq('explain', 'group', 'payouts'),
    /payouts has lost history.*: it has dropped 1 completed job early/,
  )
  assert.match(it.cluster.nodes.logs.all.join('\n'), /the queue payouts has dropped 1 completed job early/)
})

test('an eviction ends at a job whose removal does not fit into a write, and does not count it', async () => {
  await using it = await start()
  const queue = await it.connection.createQueue<string>('mails', { direct: false, track: true })
  const id = '€'.repeat(500)
  await queue.sendMany(jobsOf(id))
  await runAll(queue, [id])
  const tracked = it.trackedOf('mails')
  for (let i = 0; i < 10; i++)
    await callAt(tracked, 'change', { body: { changes: Array(80).fill({ log: { id, line: 'line' } }) } })
  await it.scene.advance(HOUR_MS / 30)
  // Without a limit, a loop that makes no progress would never let this test fail.
  let rounds = 0
  const dropped = await tracked.history.evict(1, () => Number(++rounds < 100))
  assert.equal(dropped, (await storedStatus(queue, id)) === null ? 1 : 0)
})
