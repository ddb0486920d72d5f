import assert from 'node:assert/strict'
import { after, afterEach, before, beforeEach, test } from 'node:test'
import { type Connection, connect, type Queue } from '../../packages/dmq-queue/src/index.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const PATIENTLY = { withinMs: 150_000 }
const QUIETLY = { onError: () => {} }

let cluster: Cluster
let connection: Connection
let mails: Queue<unknown>
before(async () => {
  const backoff = { backoff: 'fixed', backoffMs: 12 * MINUTE_MS, backoffMaxMs: DAY_MS } as const
  cluster = await startCluster({ queues: { mails: { ...backoff, attempts: 5, lockMs: 60 * MINUTE_MS } } })
})
beforeEach(() => {
  connection = connect({ urls: cluster.urls, timeoutMs: PATIENTLY.withinMs })
  mails = connection.queue('mails')
})
afterEach(async () => {
  await connection.close({ graceMs: 0 })
  await cluster.reset({ keepTopics: true })
})
after(() => cluster?.stop())

const states = async () => (await cluster.jobs('mails')).map(({ phase, attempts }) => `${phase} ${attempts}`)

test('five attempts in an hour need no sleep, and end in a dead letter', async () => {
  const id = await mails.send({ to: 'ada' }, { key: 'ada', headers: { trace: 't-1' } })
  mails.work(({ attempt }) => assert.fail(`refused ${attempt}`), QUIETLY)
  for (const attempt of [1, 2, 3, 4]) {
    await cluster.idle('mails', PATIENTLY)
    assert.deepEqual(await states(), [`retrying ${attempt}`])
    await cluster.advance(15 * MINUTE_MS)
  }
  await cluster.drained('mails', PATIENTLY)
  const letters = await cluster.deadLetters('mails')
  const reason = letters[0]!.reason!
  assert.match(reason, /^AssertionError: refused 5 .*; at .*queues\.cluster\.test\.ts/)
  assert.deepEqual(letters, [
    { id, key: 'ada', value: { to: 'ada' }, headers: { trace: 't-1' }, attempts: 5, reason },
  ])
})

test('advance: a delay that is sent after a leap of a week counts from the clock of the cluster', async () => {
  await cluster.advance(7 * DAY_MS)
  await mails.send('reminder', { delay: '3d' })
  await cluster.advance(2 * DAY_MS)
  await cluster.drained('mails', PATIENTLY)
  assert.deepEqual(await states(), ['scheduled 0'])
  await cluster.advance(DAY_MS)
  assert.deepEqual(await states(), ['available 0'])
})

test('advance: a running job keeps its lock, unless locks are to end', async () => {
  await mails.send('long')
  mails.work(() => new Promise(() => {}), QUIETLY)
  await until('it runs', async () => (await states())[0] === 'running 1')
  await cluster.advance(DAY_MS)
  assert.deepEqual(await states(), ['running 1'])
  await cluster.advance(DAY_MS, { endLocks: true })
  assert.deepEqual(await states(), ['available 0'])
})

test('drained: waits for the jobs that handlers send, also through the schedule', async () => {
  await cluster.createQueue('steps', { partitions: 3 })
  const steps = connection.queue<number>('steps')
  const seen: number[] = []
  await steps.send(0)
  steps.work(({ value }) => seen.push(value) < 10 && steps.send(value + 1, value % 2 ? { delayMs: 0 } : {}))
  await cluster.drained('steps', PATIENTLY)
  assert.ok(seen.includes(9))
})

test('drained: its failure lists the jobs, and says why they are left', async () => {
  await mails.send({ to: 'ada' })
  await assert.rejects(
    cluster.drained('mails', { withinMs: 0 }),
    /queue mails is not drained: 1 job is unfinished\n {2}\{"to":"ada"\} is available; attempts: 0\n(.*\n)?No worker takes them/,
  )
  mails.work(() => assert.fail('mailbox full'), QUIETLY)
  await cluster.idle('mails', PATIENTLY)
  await assert.rejects(
    cluster.drained('mails', { withinMs: 0 }),
    /is retrying for \d+ ms; attempts: 1, last failure: AssertionError: mailbox full.*\n(.*\n)?cluster\.advance/,
  )
  await assert.rejects(cluster.drained('mials'), /there is no queue "mials"/)
})

test('jobs: lists more than a page of them, and long values whole', async () => {
  const values = ['x'.repeat(100_000), ...Array.from({ length: 1_100 }, (_, i) => i)]
  await mails.sendMany(values.map(value => ({ value })))
  assert.deepEqual(
    (await cluster.jobs('mails')).map(({ value }) => value),
    values,
  )
})

test('drained says why the dead letter of a job is not written', async () => {
  await cluster.createQueue('lost', { attempts: 1 })
  await ask('DELETE', `${cluster.restUrl}/api/v1/metadata/topics/dlq.lost?force=true`)
  const lost = connection.queue('lost')
  await lost.send(1)
  lost.work(() => assert.fail('no'), QUIETLY)
  await until('it names the topic', () =>
    cluster
      .drained('lost', { withinMs: 100 })
      .catch(error => /unfinished\n.*dlq\.lost/s.test(error.message.split('Last in')[0])),
  )
})

test('reset: removes jobs, schedules, queues and their settings', async () => {
  await cluster.createQueue('other', { attempts: 1 })
  await mails.sendMany([{ value: 1 }, { value: 2, delay: '1d' }])
  await cluster.reset({ keepTopics: true })
  assert.deepEqual(await states(), [])
  await assert.rejects(cluster.jobs('other'), /there is no queue "other"/)

  await cluster.createQueue('other', { backoff: 'off' })
  const other = connection.queue('other')
  await other.send(1)
  other.work(() => assert.fail('no'), QUIETLY)
  const [letter] = await cluster.deadLetters('other', { atLeast: 1, ...PATIENTLY })
  assert.equal(letter!.attempts, 20)
})
