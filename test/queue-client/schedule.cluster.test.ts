import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import { type Job, type Queue, Reject, type SendOptions } from '../../packages/dmq-queue/src/index.ts'
import { outcomesQueryOf } from '../../src/shared/protocol/rest/client/repeat-calls.ts'
import type { Cluster } from '../../src/testing/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { served } from '../queues/queue-scene.ts'
import { type Exchange, failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

const DAY_MS = 24 * HOUR_MS

let scene: Scene
let cluster: Cluster
before(async () => {
  scene = await Scene.start()
  cluster = scene.cluster
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const newQueue = async (options = {}) => scene.connect().queue(await scene.newQueue(options))
const atSchedule = ({ name }: Queue<unknown>, path = '') =>
  `${cluster.urls[0]}/api/v1/storage/schedules/${name}.scheduled${path}`

async function restart(): Promise<void> {
  await cluster.broker(1).kill()
  await cluster.broker(1).start()
}

async function isStored(queue: Queue<unknown>, value: unknown, options: SendOptions): Promise<boolean> {
  let isDuplicate = false
  await queue.send(value, { ...options, onDuplicate: () => (isDuplicate = true) })
  return !isDuplicate
}

function runAll(queue: Queue<unknown>): Job<unknown>[] {
  const jobs: Job<unknown>[] = []
  queue.work(job => jobs.push(job))
  return jobs
}

describe('unique jobs', () => {
  test('of many sends at once the first wins, and its id is taken while it waits and then for its time', async () => {
    const queue = await newQueue()
    const options = { id: 'receipt', unique: '24h', delay: '1h', key: 'k', headers: { a: 'b' } }
    const others = [1, 2].map(() => scene.connect().queue(queue.name))
    const stored = await Promise.all([queue, queue, ...others].map(one => isStored(one, 'first', options)))
    assert.equal(stored.filter(Boolean).length, 1)

    const jobs = runAll(queue)
    await cluster.advance(2 * DAY_MS)
    await cluster.drained(queue.name, PATIENTLY)
    await cluster.advance(DAY_MS - HOUR_MS)
    assert.equal(await isStored(queue, 'early', options), false)
    assert.equal((await queue.counts()).scheduled, 0)
    assert.equal((await served(() => ask('GET', atSchedule(queue)))).takenIds, 1)
    await cluster.advance(HOUR_MS)
    assert.equal((await served(() => ask('GET', atSchedule(queue)))).takenIds, 0)
    assert.equal(await isStored(queue, 'second', { id: 'receipt', unique: '24h' }), true)
    await cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual(
      jobs.map(({ value, id, key, headers }) => [value, id, key, headers]),
      [
        ['first', 'receipt', 'k', { a: 'b' }],
        ['second', 'receipt', null, {}],
      ],
    )
    assert.notEqual(jobs[0]!.runId, jobs[1]!.runId)
  })

  test('untilDone: an id is taken through backoffs and for days, and is free when its job is accepted, dead or removed', async () => {
    const queue = await newQueue({ backoff: 'fixed', backoffMs: HOUR_MS, attempts: 100 })
    const send = (value: string) => isStored(queue, value, { id: 'sync', unique: 'untilDone' })
    const isIn = (state: string) => until(state, async () => (await queue.job('sync'))?.phase === state)
    await send('fails')
    await isIn('available')
    await cluster.advance(3 * DAY_MS)
    assert.equal(await send('no'), false)
    queue.work(
      ({ value }) => value === 'ok' || Promise.reject(value === 'dies' ? new Reject('no') : new Error('no')),
      QUIETLY,
    )
    await isIn('retrying')
    assert.equal(await send('no'), false)
    await queue.remove('sync')
    assert.equal(await send('dies'), true)
    await cluster.deadLetters(queue.name, { atLeast: 1, ...PATIENTLY })
    assert.equal(await send('ok'), true)
    await cluster.drained(queue.name, PATIENTLY)
    await cluster.advance(2 * HOUR_MS)
    assert.equal((await served(() => ask('GET', atSchedule(queue)))).takenIds, 0)
  })

  test('untilDone: a job that is removed while it runs frees its id at once', async () => {
    const queue = await newQueue({ lockMs: HOUR_MS })
    const send = () => isStored(queue, 1, { id: 'sync', unique: 'untilDone' })
    await send()
    const receive = `${cluster.urls[0]}/api/v1/storage/queues/${queue.name}/receive`
    await until(
      'it runs',
      async () => (await served(() => ask('POST', receive, { waitMs: 1_000 }))).records.length === 1,
    )
    assert.deepEqual([await send(), await queue.remove('sync'), await send()], [false, true, true])
  })

  test('a cancel, and a send without unique, free an id; a new leader knows the others', async () => {
    const queue = await newQueue()
    const send = (id: string) => isStored(queue, 1, { id, unique: '1h' })
    await Promise.all(['a', 'b', 'c'].map(send))
    runAll(queue)
    await cluster.drained(queue.name, PATIENTLY)
    await queue.cancel('a')
    await queue.send(2, { id: 'b' })
    await cluster.drained(queue.name, PATIENTLY)
    await restart()
    assert.deepEqual(await Promise.all(['a', 'b', 'c'].map(send)), [true, true, false])
  })

  test('a send whose response is lost is no duplicate of itself', async () => {
    const [name, relay] = [await scene.newQueue(), await scene.relay()]
    const isTaken = ({ body, answer }: Exchange): boolean =>
      body.includes('"id":"a"') && answer?.includes('"error"') === false
    relay.once('drop', isTaken)
    assert.equal(
      await isStored(scene.connect({ urls: relay.url }).queue(name), 1, {
        id: 'a',
        unique: '1h',
        delay: '1h',
      }),
      true,
    )
    assert.equal(relay.seen.filter(isTaken).length, 2)
  })

  test('unique needs an id, and a unique job that is too large fails alone', async () => {
    const queue = await newQueue()
    assert.match((await failureOf(queue.send(1, { unique: '1h' }))).message, /unique needs an id/)
    const { outcomes } = await failureOf(
      queue.sendMany([
        { value: 1, id: 'b', unique: '1h' },
        { value: 'x'.repeat(1_048_000), id: 'c', unique: '1h' },
      ]),
    )
    assert.equal(outcomes![0], 'b')
    assert.match(`${outcomes![1]}`, /max.message.bytes/)
  })

  test('a bad unique names the good ones, and no job of its call is sent', async () => {
    const queue = await newQueue()
    await queue.send(1)
    const { message } = await failureOf(
      queue.sendMany([
        { value: 2, id: 'a', unique: 'forever' },
        { value: 3, id: 'b', unique: '1h' },
      ]),
    )
    assert.match(message, /nothing is sent.*"forever"; expected "untilDone", or a time .* such as "24h"/)
    assert.deepEqual(await scene.valuesIn(queue.name), [1])
  })

  test('no client can write the state of a schedule', async () => {
    const queue = await newQueue()
    const write = async (line: object) => {
      const url = `${cluster.urls[0]}/api/v1/storage/records/${queue.name}.scheduled`
      const headers = { 'content-type': 'application/x-ndjson' }
      return (await fetch(url, { method: 'POST', headers, body: JSON.stringify(line) })).text()
    }
    const headers = [
      { name: 'dmq-delay-ms', value: '0' },
      { name: 'dmq-schedule-state', value: '{}' },
    ]
    assert.match(await write({ key: 'a', value: '1', headers }), /only the scheduler writes/)
    assert.match(await write({ key: '\0dmq-repeat:a', value: null }), /reserved/)
  })
})

describe('repeating jobs', () => {
  const daily = { cron: '30 2 * * *', zone: 'Europe/Berlin' }
  /** Resolves with the id of one of the unfinished runs. */
  async function runIn(queue: Queue<unknown>, index: number) {
    const { id } = await until('the run is in the queue', async () => (await queue.jobs())[index])
    return id!
  }

  test('each run has the name as its id and its due time; missed ones are merged into one', async () => {
    const queue = await newQueue()
    const { nextRuns } = await queue.repeat('daily', { n: 1 }, { ...daily, key: 'k', headers: { a: 'b' } })
    const jobs = runAll(queue)
    await cluster.advance(10 * DAY_MS)
    await cluster.drained(queue.name, PATIENTLY)
    const [{ value, id, runId, dueAt, key, headers }] = jobs as [Job<unknown>]
    assert.deepEqual(
      [jobs.length, value, id, runId, dueAt, key, headers],
      [1, { n: 1 }, 'daily', `daily@${nextRuns[0]!.toISOString()}`, nextRuns[0]!.getTime(), 'k', { a: 'b' }],
    )
    const [now] = await queue.repeats()
    assert.deepEqual(now!.lastRunAt, nextRuns[0])
    assert.ok(now!.nextRuns[0]!.getTime() - dueAt > 9 * DAY_MS)
  })

  test('an unchanged definition writes nothing, a new value keeps the time, and a new pattern counts from now', async () => {
    const queue = await newQueue()
    const define = (value: number, cron = '0 0 29 2 *') =>
      served(() => ask('PUT', atSchedule(queue, '/repeats'), { name: 'leap', value: `${value}`, cron }))
    await Promise.all(
      [1, 2, 3].map(() => scene.connect().queue(queue.name).repeat('leap', 1, { cron: '0 0 29 2 *' })),
    )
    const [same, changed, moved] = [await define(1), await define(2), await define(2, '@yearly')]
    assert.deepEqual([same.isChanged, changed.isChanged, changed.nextRuns], [false, true, same.nextRuns])
    assert.match(new Date(moved.nextRuns[0]).toISOString(), /-01-01T00:00/)
    await restart()
    assert.deepEqual(
      (await queue.repeats()).map(({ nextRuns }) => nextRuns.map(Number)),
      [moved.nextRuns],
    )
  })

  test('a run is skipped and counted while the last is unfinished, unless overlaps are allowed or it is asked for', async () => {
    const queue = await newQueue()
    await queue.repeat('alone', 1, { every: '7d' })
    await queue.repeat('many', 1, { every: '7d', overlap: 'allow' })
    for (let week = 0; week < 3; week++) await cluster.advance(7 * DAY_MS)
    assert.deepEqual(
      (await queue.repeats()).map(({ name, skipped }) => [name, skipped]),
      [
        ['alone', 2],
        ['many', 0],
      ],
    )
    const { findings } = await served(() =>
      ask('GET', `${cluster.restUrl}/api/v1/metadata/explain/group/${queue.name}`),
    )
    assert.match(JSON.stringify(findings), /RUNS_SKIPPED.*alone/)
    await queue.runNow('alone')
    await until('all five wait', async () => (await queue.counts()).available === 5)
    const jobs = runAll(queue)
    await cluster.drained(queue.name, PATIENTLY)
    // No two unfinished jobs have the same id.
    assert.deepEqual(jobs.map(({ id }) => id.replace(/~.+/, '~')).sort(), [
      'alone',
      'alone~',
      'many',
      'many~',
      'many~',
    ])
    assert.equal(new Set(jobs.map(({ runId }) => runId)).size, 5)
  })

  test('a run is skipped while the last usual one is unfinished, though an extra one is finished', async () => {
    const queue = await newQueue()
    await queue.repeat('alone', 1, { every: '7d' })
    await cluster.advance(7 * DAY_MS)
    await runIn(queue, 0)
    await queue.runNow('alone')
    await queue.remove(await runIn(queue, 1))
    await cluster.advance(7 * DAY_MS)
    assert.equal((await queue.repeats())[0]!.skipped, 1)
  })

  test('a job that is stopped and defined again skips its runs while the one from before is unfinished', async () => {
    const queue = await newQueue()
    await queue.repeat('alone', 1, { every: '7d' })
    await cluster.advance(7 * DAY_MS)
    const first = await runIn(queue, 0)
    await queue.stopRepeating('alone')
    await restart()
    await queue.repeat('alone', 2, { every: '7d' })
    await cluster.advance(7 * DAY_MS)
    assert.equal((await queue.repeats())[0]!.skipped, 1)
    await queue.remove(first)
    await cluster.advance(7 * DAY_MS)
    assert.equal((await queue.job(await runIn(queue, 0)))!.value, 2)
  })

  test('a pause outlasts a stop, a new definition and a restart, lets an extra run pass, and brings no missed run', async () => {
    const queue = await newQueue()
    const change = (verb: string) =>
      served(() => ask('POST', atSchedule(queue, `/repeats/${verb}`), { name: 'weekly' }))
    const jobs = runAll(queue)
    await queue.repeat('weekly', 1, { every: '7d' })
    assert.deepEqual(await change('pause'), { isPaused: true })
    await queue.stopRepeating('weekly')
    await queue.repeat('weekly', 1, { every: '7d' })
    await restart()
    assert.equal((await queue.repeat('weekly', 2, { every: '7d' })).isPaused, true)
    await cluster.advance(30 * DAY_MS)
    const { lateMs } = await served(() => ask('GET', atSchedule(queue)))
    const { findings } = await served(() =>
      ask('GET', `${cluster.restUrl}/api/v1/metadata/explain/group/${queue.name}`),
    )
    assert.match(JSON.stringify(findings), /REPEATS_PAUSED.*1 paused repeating job/)
    await queue.runNow('weekly')
    await until('the extra run', async () => jobs.length > 0)
    await cluster.advance(30 * DAY_MS)
    await change('resume')
    const [resumed] = await queue.repeats()
    assert.deepEqual([lateMs, jobs.length, resumed!.isPaused, resumed!.skipped], [0, 1, false, 0])
    assert.ok(resumed!.nextRuns[0]!.getTime() > jobs[0]!.dueAt + 30 * DAY_MS)
    await cluster.advance(7 * DAY_MS)
    await until('the usual run', async () => jobs.length === 2)
    await queue.stopRepeating('weekly')
    assert.equal(
      (await ask('POST', atSchedule(queue, '/repeats/pause'), { name: 'weekly' })).body.error.code,
      'UNKNOWN_JOB',
    )
  })

  test('the last five runs are kept, and the queue tells how each has ended', async () => {
    const queue = await newQueue()
    await queue.repeat('r', 1, { cron: '0 0 29 2 *' })
    let runs = 0
    queue.work(() => {
      if (++runs === 5) throw new Reject('no report')
      return runs === 6 ? new Promise(() => {}) : null
    }, QUIETLY)
    for (let run = 1; run <= 6; run++) {
      await queue.runNow('r')
      await until('it has run', async () => runs === run)
    }
    await until('one is dead, and one runs', async () => {
      const { dead, running } = await queue.counts()
      return dead === 1 && running === 1 && (await queue.jobs({ state: 'dead' }))[0]?.phase === 'dead'
    })
    const [{ lastRuns }] = (await served(() => ask('GET', atSchedule(queue, '/repeats')))).repeats
    const query = new URLSearchParams(outcomesQueryOf(lastRuns) as never)
    const { jobs } = await served(() =>
      ask('GET', `${cluster.restUrl}/api/v1/metadata/queues/${queue.name}/outcomes?${query}`),
    )
    assert.deepEqual(
      jobs.map(({ outcome, reason }: any) => [outcome, reason]),
      [
        ['unfinished', null],
        ['dead', 'no report'],
        ['done', null],
        ['done', null],
        ['done', null],
      ],
    )
  })

  test('a run that has died stays dead beyond the retention of its dead letter', async () => {
    const queue = await newQueue()
    await queue.repeat('r', 1, { cron: '0 0 29 2 *' })
    queue.work(() => Promise.reject(new Reject('no report')), QUIETLY)
    await queue.runNow('r')
    const outcome = async () => {
      const [{ lastRun }] = (await served(() => ask('GET', atSchedule(queue, '/repeats')))).repeats
      if (lastRun === null) return null
      const query = new URLSearchParams(outcomesQueryOf([lastRun]) as never)
      const told = await served(() =>
        ask('GET', `${cluster.urls[0]}/api/v1/storage/queues/${queue.name}/outcomes?${query}`),
      )
      return told.jobs[0].outcome
    }
    await until('it is dead', async () => (await outcome()) === 'dead')
    await cluster.advance(8 * DAY_MS)
    assert.equal(await outcome(), 'dead')
  })

  test('a queue neither sees, replaces, runs nor stops those of another queue on its topic, which end with that', async () => {
    const first = await newQueue()
    const second = await scene.connect().createQueue(`${first.name}-audit`, { topic: first.name })
    await first.repeat('nightly', 1, daily)
    await second.repeat('own', 2, daily)
    await second.repeat('nightly', 2, { cron: '@yearly' })
    await first.repeat('own', 1, { cron: '0 0 29 2 *' })
    const cronsOf = async (queue: Queue<unknown>) => (await queue.repeats()).map(({ cron }) => cron)
    await restart()
    assert.deepEqual(
      [await cronsOf(first), await cronsOf(second)],
      [
        [daily.cron, '0 0 29 2 *'],
        ['@yearly', daily.cron],
      ],
    )
    const jobs = runAll(second)
    await second.runNow('nightly')
    const { id, value, runId } = await until('its run', async () => jobs[0])
    assert.deepEqual([id, value, runId.endsWith('Z')], ['nightly', 2, true])

    assert.deepEqual([await first.stopRepeating('own'), await first.stopRepeating('own')], [true, false])
    assert.equal((await failureOf(first.runNow('own'))).code, 'UNKNOWN_JOB')
    const namesOf = async (queue: Queue<unknown>) => (await queue.repeats()).map(({ name }) => name)
    assert.deepEqual([await namesOf(first), await namesOf(second)], [['nightly'], ['nightly', 'own']])

    // `dmq-queue` 0.8 has defined those of a further queue in the schedule of its topic.
    const { body } = await ask('PUT', atSchedule(first, '/repeats'), {
      name: 'old',
      queue: second.name,
      value: '1',
      ...daily,
    })
    assert.match(body.error.message, /upgrade dmq-queue/)
    await served(() => ask('DELETE', `${cluster.restUrl}/api/v1/metadata/queues/${second.name}`))
    assert.deepEqual(await namesOf(first), ['nightly'])
  })

  test('a purge keeps them, and stopRepeating ends them; a late original undoes nothing', async () => {
    const [name, relay] = [await scene.newQueue(), await scene.relay()]
    const queue = scene.connect({ urls: relay.url }).queue(name)
    await queue.repeat('daily', 1, daily)
    await queue.send(1, { delay: '1h' })
    await served(() => ask('POST', `${cluster.restUrl}/api/v1/metadata/queues/${name}/purge`, {}))
    assert.deepEqual([(await queue.counts()).scheduled, (await queue.repeats()).length], [0, 1])
    assert.deepEqual([await queue.stopRepeating('daily'), await queue.stopRepeating('daily')], [true, false])
    const late = await ask(
      'PUT',
      atSchedule(queue, '/repeats'),
      JSON.parse(relay.seen.findLast(({ body }) => body.includes('"cron"'))!.body),
    )
    assert.deepEqual([late.body.error.code, await queue.repeats()], ['VERSION_CHANGED', []])
    assert.equal((await failureOf(queue.runNow('daily'))).code, 'UNKNOWN_JOB')
  })

  test('more than a page of them is listed whole', async () => {
    const queue = await newQueue()
    await Promise.all(Array.from({ length: 7 }, (_, i) => queue.repeat(`r${i}`, i, daily)))
    const names: string[] = []
    for (let after: number | null = 0; after !== null;) {
      const page = await served(() => ask('GET', atSchedule(queue, `/repeats?limit=3&after=${after}`)))
      names.push(...page.repeats.map(({ name }: { name: string }) => name))
      after = page.next
    }
    assert.equal(names.sort().join(), 'r0,r1,r2,r3,r4,r5,r6')
  })

  test('a bad pattern, zone or interval gets an error that shows a right one', async () => {
    const queue = await newQueue()
    for (const [options, expected] of [
      [{ cron: '* * *' }, /3 fields.*30 2 \* \* mon-fri/],
      [{ cron: '*/90 * * * *' }, /step of 90 for the minute.*every "90m"/],
      [{ cron: '@daily', zone: 'CEST' }, /Europe\/Berlin/],
      [{ every: '10ms' }, /from a second to a year, such as "5m"/],
      [{ every: '1h', zone: 'UTC' }, /no time zone/],
      [{}, /either a cron pattern/],
      [{ pattern: '@daily' }, /no option 'pattern'; it has cron/],
    ] as const)
      assert.match((await failureOf(queue.repeat('r', 1, options as object))).message, expected)
  })
})
