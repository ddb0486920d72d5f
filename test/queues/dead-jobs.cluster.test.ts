// A dead job is a row of its queue, and a run id names one very job.

import assert from 'node:assert/strict'
import { after, before, describe, type TestContext, test } from 'node:test'
import { connect, Reject } from '../../packages/dmq-queue/src/index.ts'
import type { Connection, Queue, QueueSettings } from '../../packages/dmq-queue/src/types.ts'
import { runDmq } from '../harness/cli.ts'
import { until } from '../harness/until.ts'
import { headersOf, receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const DAY_MS = 24 * HOUR_MS
const numbers = (count: number) => Array.from({ length: count }, (_, i) => i)

describe('jobs and their ids', () => {
  const shared = sharedScene(1)
  let connection: Connection
  before(() => {
    connection = connect({ urls: shared.scene.cluster.storage[0]!.url })
  })
  after(() => connection.close())

  async function queueOf(name: string, settings: QueueSettings = {}) {
    const { scene } = shared
    const queue = await connection.createQueue<any>(name, { lockMs: HOUR_MS, ...settings })
    const inner = await queueWithLeaderIn(scene, name)
    const end = async (how: 'reject' | 'release', count: number): Promise<void> => {
      for (let left = count; left > 0; left -= 500) {
        const jobs = await scene.take(name, Math.min(500, left))
        await scene.acknowledge(name, {
          [how]: receiptsOf(jobs).map(receipt => ({ receipt, reason: 'broken' })),
        })
      }
    }
    return {
      queue,
      inner,
      reject: (count = 1) => end('reject', count),
      fail: (count = 1) => end('release', count),
      async run(count: number): Promise<unknown[]> {
        const values = []
        while (values.length < count) {
          const jobs = await scene.take(name, 1)
          await scene.accept(name, jobs)
          values.push(JSON.parse(valuesOf(jobs)[0] as string))
        }
        assert.deepEqual(await scene.receive(name), [])
        return values
      },
      bounce: () => scene.bounce(1, [name, `${name}.scheduled`]),
    }
  }

  const valuesIn = async (queue: Queue<any>, state: any) =>
    (await Array.fromAsync(queue.jobs({ state }))).map(({ value }) => value)

  describe('a dead job', () => {
    test('stays with its value and its log when a new job takes its id, and its run id finds it', async () => {
      const { queue, inner, reject, bounce } = await queueOf('stays')
      const large = 'x'.repeat(700_000)
      await queue.send(large, { id: 'a' })
      await inner.change([{ log: { id: 'a', line: 'old line' } }])
      await reject()
      const { runId } = (await queue.job('a'))!
      await queue.send(`${large}!`, { id: 'a' })
      await bounce()

      const [old, fresh] = [await queue.job({ runId: runId! }), await queue.job('a')]
      assert.deepEqual(
        [old!.id, old!.phase, old!.value === large, fresh!.phase],
        ['a', 'dead', true, 'available'],
      )
      assert.notEqual(fresh!.runId, runId)
      assert.deepEqual([await queue.log({ runId: runId! }), await queue.log('a')], [['old line'], []])
      await assert.rejects(queue.result({ runId: runId! }), { code: 'JOB_FAILED' })
      const { available, dead } = await queue.counts()
      assert.deepEqual([available, dead], [1, 1])
    })

    test('is not told from the new one by a command, which names both', async () => {
      const { scene } = shared
      const { queue, reject } = await queueOf('two')
      await queue.send('old', { id: 'a' })
      await reject()
      const old = (await queue.job('a'))!.runId!
      await queue.send('new', { id: 'a' })
      const fresh = (await queue.job('a'))!.runId!
      for (const verb of ['remove', 'retry'])
        await assert.rejects(scene.cluster.dmq('job', verb, 'two', 'a'), (error: Error) =>
          [`"${fresh}" is available`, `"${old}" is dead`, '--run'].every(part =>
            error.message.includes(part),
          ),
        )
      assert.match(await scene.cluster.dmq('job', 'remove', 'two', '--run', old), /was dead, and is removed/)
      assert.deepEqual(await valuesIn(queue, 'all'), ['new'])
    })

    test('runs beside the job that has its id, with that id and its own run id', async () => {
      const { queue, reject } = await queueOf('beside')
      await queue.send('old', { id: 'a' })
      await reject()
      const dead = (await queue.job('a'))!
      await queue.send('new', { id: 'a', delay: '1d' })
      assert.equal(await queue.retry(dead), true)
      const worker = queue.work(async job => {
        await job.progress(50)
        return [job.id, job.runId, job.value]
      })
      assert.deepEqual(await queue.result({ runId: dead.runId! }), ['a', dead.runId, 'old'])
      await worker.stop()
      const { phase, progress } = (await queue.job('a'))!
      assert.deepEqual([phase, progress], ['scheduled', null])
    })

    test('gets its id back if that is free, and is refused while a unique job has it', async () => {
      const { queue, inner, reject, run } = await queueOf('unique')
      await queue.send('old', { id: 'a', unique: 'untilDone' })
      await reject()
      const dead = (await queue.job('a'))!
      await queue.send('new', { id: 'a', unique: 'untilDone' })
      await assert.rejects(queue.retry(dead), { code: 'JOB_ID_TAKEN' })
      assert.match(
        await shared.scene.cluster.dmq('job', 'retry', 'unique', '--state', 'dead'),
        /0 jobs[\s\S]*1 /,
      )
      assert.deepEqual(await run(1), ['new'])
      await inner.redrive()
      let isDuplicate = false
      await queue.send('third', { id: 'a', unique: 'untilDone', onDuplicate: () => (isDuplicate = true) })
      assert.deepEqual([isDuplicate, await run(1)], [true, ['old']])
    })

    test('is purged, though its id is sent again after the purge has selected it, and the new job stays', async () => {
      const { queue, inner, reject } = await queueOf('purged')
      await queue.sendMany(numbers(5).map(i => ({ id: `${i}`, value: 'old' })))
      await reject(5)
      const wanted = { action: 'remove', phases: ['dead'], takesQueued: false, takesLettered: false } as any
      const step = { id: 'purge', wanted, isDryRun: false, tally: {} }
      const { boundary } = await inner.leader().bulkChanges.step(step)
      await queue.sendMany(numbers(3).map(i => ({ id: `${i}`, value: 'new' })))
      await reject(1)
      assert.deepEqual((await inner.leader().bulkChanges.step({ ...step, boundary })).tally, { dead: 5 })
      assert.deepEqual(await valuesIn(queue, 'all'), ['new', 'new', 'new'])
    })

    test('of each run of a repeating job is kept, and one redrive runs them all', async () => {
      const { scene } = shared
      const { queue, inner, reject } = await queueOf('runs')
      await queue.repeat('nightly', 'run', { cron: '0 0 29 2 *' })
      for (const _ of numbers(4)) {
        await queue.runNow('nightly')
        assert.equal((await queue.job('nightly'))!.phase, 'available')
        await reject()
      }
      const runIds = (await queue.jobs({ state: 'dead' })).map(({ runId }) => runId)
      await inner.redrive()
      const jobs = (await scene.take('runs', 4)).map(headersOf)
      assert.deepEqual(jobs.map(one => one['dmq-run-id']).sort(), [...new Set(runIds)].sort())
      assert.deepEqual(new Set(jobs.map(one => one['dmq-job-id'])), new Set(['nightly']))
    })

    test('of a flow is retried by its parent, though the next flow has taken its id', async () => {
      const [{ queue: nights }, { queue: bills }] = [await queueOf('nights'), await queueOf('bills')]
      const written: string[] = []
      let isMended = false
      const workers = [
        nights.work(({ value }) => value),
        bills.work(
          ({ value }) => {
            if (value === 'monday' && !isMended) throw new Reject('a bug')
            written.push(value)
          },
          { onError() {} },
        ),
      ]
      const send = (day: string) =>
        nights.send(day, { id: 'night', children: [{ queue: bills, id: 'acme', value: day }] })
      await send('monday')
      await assert.rejects(nights.result('night'), { code: 'JOB_FAILED' })
      const monday = (await nights.job('night'))!
      await send('tuesday')
      assert.equal(await nights.result('night'), 'tuesday')
      assert.deepEqual(
        [await valuesIn(nights, 'dead'), await valuesIn(bills, 'dead')],
        [['monday'], ['monday']],
      )

      isMended = true
      await nights.retry(monday)
      assert.equal(await nights.result({ runId: monday.runId! }), 'monday')
      assert.deepEqual([written, await valuesIn(bills, 'dead')], [['tuesday', 'monday'], []])
      await Promise.all(workers.map(one => one.stop()))
    })

    test('does not depend on its dead letter, which stays when the job is removed', async () => {
      const { scene } = shared
      const { queue, inner, reject, run } = await queueOf('copies')
      await queue.sendMany(['removed', 'kept'].map(id => ({ id, value: id })))
      await reject(2)
      await scene.arrived('dlq.copies', 2)
      await queue.remove('removed')
      assert.equal((await scene.records('dlq.copies')).length, 2)
      await scene.cluster.dmq('topic', 'delete', 'dlq.copies', '--yes')
      assert.deepEqual([(await queue.counts()).dead, await valuesIn(queue, 'dead')], [1, ['kept']])
      await inner.redrive()
      assert.deepEqual(await run(1), ['kept'])
    })

    test('is listed as a dead letter, in pages from either end', async () => {
      const { queue, reject } = await queueOf('letters')
      await queue.sendMany(numbers(3).map(value => ({ id: `${value}`, value })))
      await reject(3)
      const page = (query: string) => shared.scene.write('GET', `/queues/letters/letters?limit=2&${query}`)
      const idsOf = ({ letters, hasMore }: any) => [letters.map(({ id }: any) => id).join(), hasMore]
      const [oldest, newest] = [await page(''), await page('newestFirst=true')]
      const later = [await page(`from=${oldest.letters[1].offset + 1}`), await page(`before=${newest.next}`)]
      assert.deepEqual([oldest, newest, ...later].map(idsOf), [
        ['0,1', true],
        ['2,1', true],
        ['2', false],
        ['0', false],
      ])
      assert.equal((await queue.job(oldest.letters[1].job))!.id, '1')
    })

    test('outlives the history of its queue, and goes only by a limit that is set for dead jobs', async () => {
      const { scene } = shared
      const { queue, inner, reject } = await queueOf('limits', { historyMax: 1 })
      const ofBullmq = (id: string, opts: object) => ({
        add: { id, value: '"bull"', fields: { opts: JSON.stringify(opts) } },
      })
      await inner.change([ofBullmq('chosen', { jobId: 'chosen' }), ofBullmq('7', {})])
      await scene.accept('limits', await scene.take('limits', 2))
      await queue.sendMany(numbers(3).map(value => ({ value })))
      await reject(3)
      await scene.drained('limits')
      await scene.advance(8 * DAY_MS)
      await inner.until({ chosen: 'completed', 7: undefined })
      assert.deepEqual(await valuesIn(queue, 'dead'), [2, 1, 0])

      await connection.createQueue('limits', { deadMax: 2 })
      await until('the oldest has gone', async () => `${await valuesIn(queue, 'dead')}` === '2,1')
      await connection.createQueue('limits', { deadMs: DAY_MS })
      await until('all have gone', async () => (await queue.counts()).dead === 0)
    })
  })

  describe('under order by key', () => {
    const ORDERED = { order: 'key', attempts: 1 } as const
    const sendAll = (queue: Queue<any>, ...values: string[]) =>
      queue.sendMany(values.map(value => ({ id: value, key: 'k', value })))

    test('a dead job holds its key, also at the next leader, is named, and keeps its place', async () => {
      const { scene } = shared
      const { queue, inner, fail, run, bounce } = await queueOf('held', { ...ORDERED, deadMs: 1 })
      await sendAll(queue, 'placed', 'cancelled')
      await fail()
      await queue.send('other', { key: 'other' })
      await scene.advance(HOUR_MS)
      await bounce()
      assert.deepEqual(await run(1), ['other'])
      const { runId, holdsKey } = (await queue.job('placed'))!
      const { limitedBy, heldBy } = await queue.key('k')
      assert.deepEqual([holdsKey, limitedBy, heldBy], [true, 'dead', { id: 'placed', runId }])
      assert.ok(
        (await scene.cluster.dmq('explain', 'queue', 'held')).includes(
          `dead job "placed", whose run id is "${runId}"`,
        ),
      )
      await queue.send('again', { id: 'placed', key: 'k' })
      await inner.redrive()
      assert.deepEqual(await run(3), ['placed', 'cancelled', 'again'])
    })

    test('its removal frees the key, and so does the setting', async () => {
      const { queue, fail, run } = await queueOf('freed', ORDERED)
      await sendAll(queue, 'a', 'b', 'c')
      await fail()
      await queue.remove('a')
      await fail()
      assert.deepEqual(await run(0), [])
      await connection.createQueue('freed', { deadHoldsKey: false })
      assert.deepEqual(await run(1), ['c'])
    })

    test('no key is held after a rejection, nor by a job of BullMQ or the run of a repeating job', async () => {
      const { queue, inner, reject, fail, run } = await queueOf('free', ORDERED)
      await sendAll(queue, 'rejected')
      await reject()
      await inner.change([{ add: { key: 'k', value: '0', fields: { opts: '{}' } } }])
      await fail()
      await queue.repeat('nightly', 'run', { cron: '0 0 29 2 *', key: 'k' })
      await queue.runNow('nightly')
      await fail()
      await sendAll(queue, 'next')
      assert.deepEqual([(await queue.counts()).dead, await run(1)], [3, ['next']])
    })
  })

  describe('a delayed send whose id belongs to a job that is due', () => {
    const debounce = (queue: Queue<any>, value: number) => queue.send(value, { id: 'doc', delay: '1m' })

    test('runs after that job, and the last of several replaces the others', async () => {
      const { scene } = shared
      const { queue, run, bounce } = await queueOf('debounced')
      await queue.send(1, { id: 'doc' })
      const [running] = await scene.take('debounced', 1)
      for (const version of [2, 3]) await debounce(queue, version)
      await scene.advance(120_000)
      await bounce()
      assert.deepEqual([await valuesIn(queue, 'scheduled'), await run(0)], [[3], []])
      const complete = { complete: [{ receipt: running!.receipt, result: '"first"' }] }
      for (const _ of ['the end', 'its repeat'])
        assert.deepEqual(await scene.acknowledge('debounced', complete), [])
      assert.equal(await queue.result({ runId: headersOf(running!)['dmq-run-id'] as string }), 'first')
      assert.deepEqual([(await queue.job('doc'))!.value, await run(1)], [3, [3]])
    })

    test('keeps its own time if that job ends earlier, also by its death', async () => {
      const { queue, reject, run } = await queueOf('early')
      await queue.send(1, { id: 'doc' })
      await debounce(queue, 2)
      await queue.reschedule('doc', { delay: '10m' })
      await reject()
      await shared.scene.advance(120_000)
      assert.deepEqual([await run(0), await valuesIn(queue, 'dead')], [[], [1]])
      await shared.scene.advance(600_000)
      assert.deepEqual(await run(1), [2])
    })

    test('is removed by cancel, and by a purge that takes both', async () => {
      const { queue } = await queueOf('cancelled')
      await queue.send(1, { id: 'doc' })
      await debounce(queue, 2)
      await queue.cancel('doc')
      assert.deepEqual(await valuesIn(queue, 'all'), [1])
      await debounce(queue, 3)
      assert.deepEqual([await queue.purge(), await valuesIn(queue, 'all')], [2, []])
    })
  })

  describe('a wait for an id', () => {
    /** Resolves when the library and the command have both found the job. */
    async function waitsFor(t: TestContext, queue: Queue<any>) {
      const { cluster } = shared.scene
      const { leaders } = cluster.nodes.running[0]!.jobs
      const [asked, events] = [t.mock.method(leaders, 'ask').mock, t.mock.method(leaders, 'events').mock]
      const result = queue.result('doc').catch(error => error.code)
      await until('the library has read it', async () =>
        asked.calls.some(({ arguments: [call] }) => call === 'read'),
      )
      await Promise.all(
        asked.calls.filter(({ arguments: [call] }) => call === 'read').map(call => call.result),
      )
      const before = events.calls.filter(({ arguments: [, { after }] }) => after === null).length
      const command = runDmq(cluster.url, '', ['job', 'wait', queue.name, 'doc'])
      await until('the command follows the events', async () => {
        return events.calls.filter(({ arguments: [, { after }] }) => after === null).length > before
      })
      return { outcomes: Promise.all([result, command.then(({ code, out }) => `${code} ${out}`)]) }
    }

    test('ends with its job, and not with the successor of that', async t => {
      const { queue, reject } = await queueOf('awaited')
      await queue.send(1, { id: 'doc' })
      const { outcomes } = await waitsFor(t, queue)
      await queue.send(2, { id: 'doc', delay: '1d' })
      await reject()
      assert.deepEqual(await outcomes, ['JOB_FAILED', '1 '])
    })

    test('goes on to the job that replaces a scheduled one', async t => {
      const { queue } = await queueOf('replaced')
      await queue.send(1, { id: 'doc', delay: '1d' })
      const { outcomes } = await waitsFor(t, queue)
      await queue.send(2, { id: 'doc' })
      await using _ = queue.work(({ value }) => value)
      assert.deepEqual(await outcomes, [2, '0 2\n'])
    })
  })

  test('an id finds the log, the result and the flow of a dead job whose namesake is gone', async () => {
    const { queue, inner, reject } = await queueOf('alone')
    await queue.send(1, { id: 'a' })
    await inner.change([{ log: { id: 'a', line: 'old line' } }])
    await reject()
    await queue.send(2, { id: 'a' })
    await queue.remove('a')
    const [root] = await queue.flow('a')
    assert.deepEqual([await queue.log('a'), root!.id, root!.phase], [['old line'], 'a', 'dead'])
    assert.equal(await shared.scene.cluster.dmq('job', 'log', 'alone', 'a'), 'old line\n')
    await assert.rejects(queue.result('a'), { code: 'JOB_FAILED' })
  })

  test('a unique job that is retried beside a newer one reserves its id until it has ended', async () => {
    const { scene } = shared
    const { queue, inner, reject, run } = await queueOf('reserved')
    const duplicates: string[] = []
    const sendUnique = (value: string) =>
      queue.send(value, { id: 'a', unique: 'untilDone', onDuplicate: () => duplicates.push(value) })
    for (const value of ['first', 'second']) {
      await sendUnique(value)
      await reject()
    }
    const dead = await queue.jobs({ state: 'dead' })
    const [first, second] = ['first', 'second'].map(value => dead.find(job => job.value === value)!)
    await queue.send('newer', { id: 'a' })
    await queue.retry(first!)
    await scene.accept('reserved', await scene.take('reserved', 1))

    assert.equal(await sendUnique('too early'), 'a')
    await assert.rejects(queue.retry(second!), { code: 'JOB_ID_TAKEN' })
    assert.deepEqual(await run(1), ['first'])
    await inner.redrive()
    assert.deepEqual(await run(1), ['second'])
    await sendUnique('last')
    assert.deepEqual([await run(1), duplicates], [['last'], ['too early']])
  })

  test('of two flows with one id, a command cancels none without a run id, and a run id cancels that one', async () => {
    const { cluster } = shared.scene
    const { queue } = await queueOf('two-flows')
    const send = (value: string) =>
      queue.send(value, { id: 'p', children: [{ id: value, value, delay: '1d' }] })
    await send('old')
    const { runId } = (await queue.job('p'))!
    await queue.cancelFlow('p')
    await send('new')
    await queue.retry({ runId: runId! })
    await until('its child is back', async () => (await queue.job('old'))?.phase === 'scheduled')
    assert.deepEqual(
      (await queue.children({ runId: runId! })).map(({ id }) => id),
      ['old'],
    )
    assert.deepEqual(
      (await queue.flow({ runId: runId! })).map(({ id }) => id),
      ['p', 'old'],
    )

    const { code, err } = await runDmq(cluster.url, '', ['job', 'cancel-flow', 'two-flows', 'p'])
    assert.deepEqual([code, /AMBIGUOUS_JOB/.test(err)], [1, true])
    await cluster.dmq('job', 'cancel-flow', 'two-flows', '--run', runId!)
    assert.deepEqual([await valuesIn(queue, 'dead'), await valuesIn(queue, 'blocked')], [['old'], ['new']])
  })

  test('jobs with one id have different run ids, though they are sent at one time', async () => {
    const { queue, inner } = await queueOf('same-time')
    const runIds = new Set()
    for (const _ of numbers(2)) {
      await inner.change([{ add: { id: 'a', value: '0', addedAt: 1 } }])
      runIds.add((await queue.job('a'))!.runId)
      await queue.remove('a')
    }
    assert.equal(runIds.size, 2)
    await assert.rejects(queue.send(0, { id: 'dmq~a' }), /the id begins with dmq~/)
  })

  test('by default a job is tried for over an hour, and is dead after five stalls', async () => {
    const { scene } = shared
    const { attempts, retryMs } = await scene.create({ name: 'usual' })
    assert.ok(attempts === 20 && retryMs! / 1.1 > HOUR_MS, `${attempts} attempts in ${retryMs} ms`)
    const { queue } = await queueOf('usual')
    await queue.send(0, { id: 'poison' })
    for (const _ of numbers(5)) {
      await scene.take('usual', 1)
      await scene.advance(HOUR_MS + 10_000)
    }
    await until('it is dead', async () => (await queue.job('poison'))!.phase === 'dead')
    await scene.known(scene.create({ name: 'usual', backoffMs: HOUR_MS / 2 }))
    await scene.known(scene.create({ name: 'usual', backoffMs: HOUR_MS }))
    assert.equal((await scene.describe('usual')).settings!.backoffMaxMs, HOUR_MS)
  })
})
