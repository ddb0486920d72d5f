// A job stays one and the same through retries, restores and the commands of an operator. Only a success completes it.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { connect, type Queue, Reject } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { copy } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { storedStatus } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY } from '../queue-client/scene.ts'
import { DeliveryScene } from './delivery-scene.ts'
import { callAt } from './leader-calls.ts'

async function start() {
  const cluster = await InnerCluster.start()
  const urls = cluster.storage.map(({ url }) => url)
  const connection = connect({ urls, timeoutMs: PATIENTLY.withinMs })
  const app = new Application(bullmq, dmqBackend({ urls, timeoutMs: PATIENTLY.withinMs }))
  return {
    cluster,
    connection,
    app,
    scene: new DeliveryScene(cluster),
    from: `--from kafka://localhost:${cluster.kafkaPorts[0]}`,
    leaderOf: (queue: string) =>
      cluster.nodes.running
        .flatMap(({ jobs }) => [...jobs.schedules.all])
        .find(({ queueLog }) => queueLog.targetName === queue)!.queue!,
    async [Symbol.asyncDispose]() {
      await app.close()
      await connection[Symbol.asyncDispose]()
      await cluster[Symbol.asyncDispose]()
    },
  }
}

const jobsOf = (...ids: string[]) => ids.map(id => ({ id, value: id }))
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
  test('runId and dueAt stay, however the job was sent', async () => {
    await using it = await start()
    await it.connection.createQueue('mails', { backoff: 'fixed', backoffMs: 20 })
    const queue = it.connection.queue<string>('mails')
    await queue.send('sent')
    await queue.send('delayed', { delay: '10ms' })
    await it.scene.schedule('mails', '"delayed record"', 10)
    await it.scene.send('mails', [{ value: '"produced"' }])
    const seen: Record<string, string[]> = {}
    await using _ = queue.work(({ value, runId, dueAt }) => {
      seen[value] ??= []
      if (seen[value].push(`${runId} ${dueAt}`) < 3) throw new Error('again')
    }, QUIETLY)
    await until('all have had three attempts', async () => Object.values(seen).flat().length === 12)
    for (const [value, keys] of Object.entries(seen)) assert.deepEqual(keys, Array(3).fill(keys[0]), value)
  })

  test('a repeating job skips, and an id stays taken, while a job waits for its retry', async () => {
    await using it = await start()
    await it.connection.createQueue('mails', { backoff: 'fixed', backoffMs: 20 * HOUR_MS })
    const queue = it.connection.queue<string>('mails')
    const ran: string[] = []
    await using _ = queue.work(({ value }) => Promise.reject(new Error(`${ran.push(value)}`)), QUIETLY)
    await queue.send('unique', { id: 'once', unique: 'untilDone' })
    await queue.repeat('tick', 'tick', { every: '1s', overlap: 'skip' })
    await until('both wait for their retries', async () => (await queue.counts()).retrying === 2)
    const skipped = async () => (await queue.repeats())[0]!.skipped
    const before = await skipped()
    await queue.send('duplicate', { id: 'once', unique: 'untilDone' })
    await until('more runs are skipped', async () => (await skipped()) > before + 1)
    assert.deepEqual(ran.sort(), ['tick', 'unique'])
  })
})

describe('an unfinished job still runs', () => {
  test('after its queue was deleted, and created again at the end of its topic', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails')
    await queue.sendMany(jobsOf('a', 'b'))
    await it.cluster.dmq('queue', 'delete', 'mails', '--keep-topics', '--yes')
    await it.cluster.dmq('queue', 'create', 'mails', '--from', 'latest')
    assert.deepEqual(await runAll(queue, ['a', 'b']), ['a', 'b'])
  })

  test('after a restore to a time before a purge', async t => {
    await using it = await start()
    const folder = mkdtempSync(join(tmpdir(), 'dmq-tracked-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const queue = await it.connection.createQueue<string>('mails')
    await queue.sendMany(jobsOf('a', 'b'))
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

describe("an operator's command", () => {
  test('a redriven job waits, and does not run once it is removed', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails')
    await rejectAll(queue, 'removed', 'kept')
    await it.scene.untilDead('mails', 2)
    await it.cluster.dmq('queue', 'redrive', 'mails')
    assert.deepEqual(
      [(await storedStatus(queue, 'kept'))?.state, await queue.remove('removed'), await deadOf(queue)],
      ['waiting', true, []],
    )
    assert.deepEqual(await runAll(queue, ['kept']), ['kept'])
  })

  test('a retry or removal of a failed job leaves the events of a new topic', async () => {
    await using it = await start()
    const queue = await it.connection.createQueue<string>('mails', { partitions: 1 })
    await rejectAll(queue, 'retried', 'removed')
    await it.scene.untilDead('mails', 2)
    await it.cluster.dmq('queue', 'delete', 'mails', '--keep-topics', '--yes')
    await it.cluster.dmq('topic', 'delete', 'mails')
    await it.cluster.dmq('queue', 'create', 'mails', '--partitions', '1')
    await it.scene.send('mails', [{ value: '"first"' }, { value: '"second"' }])
    await queue.retry('retried')
    await queue.remove('removed')
    const values = (await it.scene.take('mails', 3)).map(({ value }) => JSON.parse(`${value}`))
    assert.deepEqual([values.sort(), await deadOf(queue)], [['first', 'retried', 'second'], []])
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
    const queue = await source.connection.createQueue<string>(name, { backoffMs: 0 })
    await queue.sendMany(jobsOf('a'))
    const [job] = await source.scene.take(name, 1)
    await source.scene.acknowledge(name, { release: [{ receipt: job!.receipt }] })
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
  const payouts = await it.connection.createQueue<string>('payouts')
  await rejectAll(payouts, 'failed')
  await payouts.sendMany(jobsOf('done'))
  await runAll(payouts, ['done'])
  const imports = await it.connection.createQueue<string>('imports')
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
  const queue = await it.connection.createQueue<string>('mails')
  const id = '€'.repeat(500)
  await queue.sendMany(jobsOf(id))
  await runAll(queue, [id])
  const leader = it.leaderOf('mails')
  for (let i = 0; i < 10; i++)
    await callAt(leader, 'change', { body: { changes: Array(80).fill({ log: { id, line: 'line' } }) } })
  await it.scene.advance(HOUR_MS / 30)
  // Without a limit, a loop that makes no progress would never let this test fail.
  let rounds = 0
  const dropped = await leader.history.evict(1, () => Number(++rounds < 100))
  assert.equal(dropped, (await storedStatus(queue, id)) === null ? 1 : 0)
})
