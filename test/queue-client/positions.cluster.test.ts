// What begins as a record is still found when its job has left that record.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { Reject } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { runDmq } from '../harness/cli.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene, untilAborted } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

async function dmq(...args: string[]): Promise<string> {
  const { code, out, err } = await runDmq(scene.cluster.restUrl, '', [...args, '--timeout', '120s'])
  assert.equal(code, 0, out + err)
  return out
}

test('dmq cron list tells how the last run has ended', async () => {
  const name = await scene.newQueue({ attempts: 2 })
  const queue = scene.connect().queue<string>(name)
  const last = new Set<string>()
  queue.work(
    ({ value, attempt, signal }) => {
      if (attempt === 1 || value === 'fails') throw new Error('the database is gone')
      last.add(value)
      return value === 'hangs' ? untilAborted(signal) : null
    },
    { concurrency: 3, ...QUIETLY },
  )
  for (const job of ['fails', 'hangs', 'succeeds']) {
    await queue.repeat(job, job, { cron: '@yearly' })
    await queue.runNow(job)
  }
  await scene.cluster.deadLetters(name, { atLeast: 1, ...PATIENTLY })
  await until('one runs', async () => last.size === 2 && (await queue.counts()).running === 1)
  await until('the dead letter is known', async () => (await queue.job('fails'))?.phase === 'dead')
  const listed = JSON.parse(await dmq('cron', 'list', name, '--json'))
  assert.deepEqual(Object.fromEntries(listed.map((one: any) => [one.name, one.lastOutcome])), {
    fails: 'dead',
    hangs: 'unfinished',
    succeeds: 'done',
  })
})

test('a dead run stays dead when the next run has taken its id', async () => {
  const name = await scene.newQueue()
  const queue = scene.connect().queue(name)
  let runs = 0
  queue.work(() => (++runs === 1 ? Promise.reject(new Reject('no database')) : null), QUIETLY)
  await queue.repeat('daily', {}, { cron: '@yearly' })
  for (const count of [1, 2]) {
    await queue.runNow('daily')
    await until(`${count} have run`, async () => runs === count)
    await scene.cluster.drained(name, PATIENTLY)
  }
  const storage = `${scene.cluster.urls[0]}/api/v1/storage`
  const [{ lastRuns }] = (await ask('GET', `${storage}/schedules/${name}.scheduled/repeats`)).body.repeats
  const positions = lastRuns.toReversed().map(({ partition, offset }: any) => `${partition}:${offset}`)
  const url = `${storage}/queues/${name}/outcomes?jobs=${positions}`
  const { jobs } = (await (await fetch(url)).json()) as { jobs: { outcome: string; reason: string }[] }
  assert.deepEqual(
    jobs.map(({ outcome, reason }) => [outcome, reason]),
    [
      ['dead', 'no database'],
      ['done', null],
    ],
  )
})

test('dmq explain names the oldest job, with its worker and its next attempt', async () => {
  const name = await scene.newQueue({ attempts: 5, backoff: 'fixed', backoffMs: HOUR_MS })
  const queue = scene.connect().queue(name)
  const explained = async () => (await dmq('explain', 'queue', name)).replace(/\s+/g, ' ')
  const begun = Promise.withResolvers<void>()
  const end = Promise.withResolvers<void>()
  await queue.send({}, { id: 'invoice-17' })
  await until('it is available', async () => (await queue.counts()).available === 1)
  assert.match(
    await explained(),
    /1 unfinished job, and no worker holds a job .*the oldest unfinished job is the one with the id "invoice-17": it is available.* \(the job was sent at 20/,
  )
  const worker = queue.work(() => begun.resolve() ?? end.promise, { name: 'billing', ...QUIETLY })
  await begun.promise
  await scene.cluster.advance(1_000)
  await queue.send({}, { id: 'invoice-18' })
  assert.match(
    await explained(),
    /nothing holds it up .*"invoice-17": billing\S* runs it, as attempt 1 of 5, since 20/,
  )
  const paused = worker.pause()
  end.reject(new Error('no route'))
  await paused
  await until('it is retrying', async () => (await queue.counts()).retrying === 1)
  assert.match(
    await explained(),
    /"invoice-17": attempt 2 of 5 comes at 20.*Its last failure: Error: no route/,
  )
})

test('a record that a queue has taken in is found and removed by its partition and offset', async () => {
  const name = await scene.newQueue({ backoff: 'fixed', backoffMs: HOUR_MS })
  const queue = scene.connect().queue(name)
  const sameId = { headers: { 'dmq-job-id': 'twice', 'dmq-run-id': 'second' }, value: '2' }
  await queue.send(1, { id: 'twice' })
  const positions = await scene.cluster.produce(name, { value: '3' }, sameId)
  queue.work(() => Promise.reject(new Error('not now')), QUIETLY)
  await scene.cluster.idle(name, PATIENTLY)
  await until('all are retrying', async () => (await queue.counts()).retrying === 3)
  const found = await Promise.all(positions.map(position => queue.job(position)))
  assert.deepEqual(
    found.map(job => [job!.id, job!.phase]),
    [
      ['0-0', 'retrying'],
      ['0-1', 'retrying'],
    ],
  )
  for (const position of positions) assert.equal(await queue.remove(position), true)
  assert.equal(await queue.job(positions[1]!), null, 'another job has its id')
  assert.deepEqual(
    (await queue.jobs()).map(({ value }) => value),
    [1],
  )
})

test('a record that has failed at a worker of BullMQ, and has left no status or dead letter, is not told as done', async t => {
  const { urls } = scene.cluster
  const app = new Application(bullmq, dmqBackend({ urls, timeoutMs: PATIENTLY.withinMs }))
  t.after(() => app.close())
  await app.queue('forgetful').waitUntilReady()
  await scene.cluster.produce('forgetful', { value: '{}' })
  const fails = () => Promise.reject(new bullmq.UnrecoverableError('no database'))
  const worker = app.worker('forgetful', fails, { removeOnFail: { count: 0 } })
  await new Promise(resolve => worker.on('failed', resolve))
  const url = `${urls[0]}/api/v1/storage/queues/forgetful/outcomes?jobs=0:0`
  const outcome = await until('it is finished', async () => {
    const [{ outcome }] = (await ask('GET', url)).body.jobs
    return outcome !== 'unfinished' && outcome
  })
  assert.equal(outcome, 'unknown')
})

test('records that bring the same id are told apart by their positions', async () => {
  const name = await scene.newQueue({ backoff: 'fixed', backoffMs: HOUR_MS })
  const queue = scene.connect().queue(name)
  const positions = await scene.cluster.produce(
    name,
    ...['1', '2'].map(value => ({ headers: { 'dmq-job-id': 'x' }, value })),
  )
  queue.work(() => Promise.reject(new Error('not now')), QUIETLY)
  await until('both are retrying', async () => (await queue.counts()).retrying === 2)
  assert.equal(await queue.remove(positions[1]!), true)
  assert.deepEqual([(await queue.job(positions[0]!))!.value, await queue.job(positions[1]!)], [1, null])
})

test('dmq job send says so if a job has the id', async () => {
  const name = await scene.newQueue()
  await scene.connect().queue(name).send(1, { id: 'x' })
  assert.equal(
    await dmq('job', 'send', name, '--value', '2', '--id', 'x'),
    'nothing was sent: the id x is taken\n',
  )
})
