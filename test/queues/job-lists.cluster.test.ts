// The one list of a queue's jobs, at the routes.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { ChangedJobs } from 'dmq-wire/rest/bulk-schemas'
import { changeAll } from 'dmq-wire/rest/client/change-all'
import type { Change, ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { FoundJob, JobPage } from 'dmq-wire/rest/one-job-schemas'
import { countAllReasons, redriveAll } from 'dmq-wire/rest/queue-counts'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { QueueLogLeader } from '../../src/storage-node/jobs/log/queue-log-leader.ts'
import { sampleOf, scrape } from '../harness/exposition-format.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const idsOf = (jobs: readonly FoundJob[]) => jobs.map(({ id }) => id)

describe('the list of all jobs', () => {
  const shared = sharedScene(1)

  async function newQueue(name: string, more: Partial<CreateQueueBody> = {}) {
    const { scene } = shared
    await scene.known(scene.create({ name, partitions: 1, ...more }))
    const get = (route: string, query: object) =>
      scene.write('GET', `/queues/${name}/${route}?${new URLSearchParams(JSON.parse(JSON.stringify(query)))}`)
    const post = (route: string, body: object) => scene.write('POST', `/queues/${name}/${route}`, body)
    const change = async (changes: Change[]): Promise<void> => {
      for (let left = changes; left.length > 0;) {
        const body = { changes: left.slice(0, 1_000) }
        const { results } = await scene.atStorage('POST', `/queues/${name}/tracked/change`, body)
        assert.doesNotMatch(JSON.stringify(results), /"error"/)
        left = left.slice(results.length)
      }
    }
    return {
      get,
      post,
      change,
      add: (...jobs: Partial<ChangeOf<'add'>>[]) =>
        change(jobs.map(job => ({ add: { value: job.id!, ...job } }))),
      /** Writes events, and resolves when they are jobs. */
      async publish(...values: string[]): Promise<void> {
        await scene.send(name, values)
        await until('all are jobs', async () => (await scene.describe(name)).unread === 0)
      },
      /** Follows `next` to the end. */
      async list(query: object): Promise<FoundJob[]> {
        const jobs: FoundJob[] = []
        for (let after: string | null | undefined; after !== null;) {
          const page: JobPage = await get('search', { ...query, after })
          jobs.push(...page.jobs)
          after = page.next
        }
        return jobs
      },
      /** Resolves with the number of jobs that all requests have changed. */
      async changeAll(body: object): Promise<number> {
        let changed = 0
        for (let after: string | null | undefined; after !== null;) {
          const page: ChangedJobs = await post('change-jobs', { ...body, after })
          changed += page.changed
          after = page.next
        }
        return changed
      },
      phases: async () => (await scene.describe(name)).phases!,
    }
  }
  /** As a job of BullMQ, it has failed without a dead letter. */
  const failed = (id: string, failure: string) => ({ id, past: { attempts: 1, starts: 1, failure } })

  test('scheduled jobs come in the order of their times, with any size of page', async () => {
    const { add, list } = await newQueue('times')
    await add(...[1, 2, 5, 3, 4, 6].map(i => ({ id: `j${i}`, delayMs: i * HOUR_MS })))
    for (const limit of [1, 2, 4, 100])
      assert.deepEqual(idsOf(await list({ state: 'scheduled', limit })), ['j1', 'j2', 'j3', 'j4', 'j5', 'j6'])
  })

  test('available jobs are listed once each, those with a priority last and by it', async () => {
    const { add, list } = await newQueue('priorities')
    await add({ id: 'p1' }, { id: 'p2' }, { id: 'p3' })
    const ranked = Array.from({ length: 30 }, (_, i) => ({ id: `t${i}`, priority: 30 - i }))
    await add(...ranked)
    const expected = ['p1', 'p2', 'p3', ...ranked.map(({ id }) => id)].sort()
    for (const limit of [1, 7, 100]) {
      const ids = idsOf(await list({ state: 'available', limit }))
      assert.deepEqual(ids.toSorted(), expected)
      assert.deepEqual(ids.slice(-3), ['t2', 't1', 't0'])
    }
  })

  test('a search reads all of a value, in every state, and shows its beginning', async () => {
    const { add, publish, list } = await newQueue('long')
    const value = `${'x'.repeat(5_000)} needle`
    await add({ id: 'letter', value })
    await shared.scene.kill('long', 1)
    await publish(value, 'other')
    await add({ id: 'delayed', value, delayMs: HOUR_MS }, { ...failed('status', 'no'), value }, { id: 'not' })
    const found = await list({ search: 'needle' })
    assert.deepEqual(
      found.map(({ id, phase }) => `${id} ${phase}`),
      ['0-0 available', 'delayed scheduled', 'status dead', 'letter dead'],
    )
    assert.ok(found.every(({ record }) => record!.isCut && record!.value === value.slice(0, 1_024)))
  })

  test('jobs in a backoff are counted, listed and purged apart from the scheduled ones', async () => {
    const { add, publish, list, phases, post } = await newQueue('backoff', {
      backoff: 'fixed',
      backoffMs: HOUR_MS,
    })
    await publish('event')
    await add({ id: 'sent' }, { id: 'later', delayMs: HOUR_MS })
    const jobs = await shared.scene.take('backoff', 2)
    await shared.scene.acknowledge('backoff', { release: jobs.map(({ receipt }) => ({ receipt })) })
    const { waiting, lag, schedule } = await shared.scene.describe('backoff')
    assert.deepEqual([waiting, lag, schedule!.count], [2, 2, 1])
    assert.deepEqual(idsOf(await list({ state: 'retrying' })).sort(), ['0-0', 'sent'])
    assert.deepEqual(idsOf(await list({ state: 'delayed' }))[0], 'later')
    assert.deepEqual(await post('purge', { state: 'retrying' }), { jobs: 2, scheduled: 0, dead: 0 })
    const { retrying, scheduled } = await phases()
    assert.deepEqual([retrying, scheduled], [0, 1])
  })

  test('failed jobs without dead letters are counted by reason and redriven, over several requests', async () => {
    const { add, get, post, phases } = await newQueue('dead')
    await add({ id: 'letter' })
    await shared.scene.kill('dead', 1, 'timeout')
    await add(
      ...Array.from({ length: 1_200 }, (_, i) => failed(`f${i}`, i % 3 === 0 ? 'refused' : 'timeout')),
    )
    assert.equal((await phases()).dead, 1_201)
    const { reasons } = await countAllReasons(before => get('reasons', { before }))
    assert.deepEqual(
      reasons.map(({ reason, count }) => `${count} ${reason}`),
      ['801 timeout', '400 refused'],
    )

    const redrive = (body: object) => redriveAll(next => post('redrive', { ...body, ...(next && { next }) }))
    assert.equal((await redrive({ filter: { reason: 'refused' }, drop: true })).dropped, 400)
    assert.equal((await redrive({ filter: { reason: 'timeout' } })).reopened, 801)
    await until('all are available', async () => (await phases()).available === 801)
    assert.equal((await phases()).dead, 0)
  })

  test('a queue without a dead-letter queue keeps its dead jobs', async () => {
    const { add, list, post, phases } = await newQueue('bare')
    await shared.scene.configure('bare', { 'errors.deadletterqueue.topic.name': '' })
    await add({ id: 'a' }, { id: 'b' })
    await shared.scene.kill('bare', 2)
    assert.deepEqual([(await phases()).dead, (await list({ state: 'failed' })).length], [2, 2])
    assert.equal((await post('redrive', { filter: { search: 'a' }, drop: true })).dropped, 1)
    assert.equal((await post('purge', { dead: true })).dead, 1)
    assert.equal((await phases()).dead, 0)
  })

  test('the next job of a job scheduler is in no preview of a purge, and no removal of many takes it', async () => {
    const { add, list, post } = await newQueue('next')
    await add({ id: 'next', delayMs: HOUR_MS, fields: { isNextRun: '1' } }, { id: 'other', delayMs: HOUR_MS })
    assert.equal((await post('purge', { state: 'scheduled', dryRun: true })).scheduled, 1)
    const removed = await post('change-jobs', { action: 'remove', state: 'scheduled' })
    assert.deepEqual(removed, {
      changed: 1,
      counts: { jobs: 0, scheduled: 1, dead: 0 },
      spared: 1,
      next: null,
    })
    assert.deepEqual(idsOf(await list({})), ['next'])
  })

  test('all matches of a search run now, and running and completed jobs can be purged', async () => {
    const { add, list, post, phases } = await newQueue('many')
    await add(...['mail-1', 'sms-1'].map(id => ({ id, delayMs: HOUR_MS })))
    await add(...['mail-2', 'mail-3', 'sms-2'].map(id => ({ id, delayMs: 2 * HOUR_MS })))
    const body = { action: 'retry', state: 'delayed', filter: { search: 'mail' } }
    assert.equal((await post('change-jobs', body)).changed, 3)
    const jobs = await shared.scene.take('many', 3)
    await shared.scene.accept(
      'many',
      jobs.filter(({ value }) => value === 'mail-3'),
    )
    assert.equal((await post('purge', { state: 'active' })).jobs, 2)
    assert.equal((await post('purge', { state: 'completed' })).completed, 1)
    // They run until their workers hear of it, and then do not come again.
    const running = jobs.filter(({ value }) => value !== 'mail-3').map(({ receipt }) => receipt)
    assert.deepEqual(await shared.scene.acknowledge('many', { renew: running }), running)
    await shared.scene.acknowledge('many', { release: running.map(receipt => ({ receipt })) })
    assert.deepEqual(idsOf(await list({})), ['sms-1', 'sms-2'])
    assert.equal((await phases()).running, 0)
  })

  test('a removal of all unfinished jobs misses none that it has unblocked itself', async () => {
    const { changeAll, list, phases } = await newQueue('lines', { order: 'key', backoff: 'off' })
    // The first request ends among the blocked jobs.
    const keys = Array.from({ length: 300 }, (_, i) => ({ key: `${i}`, value: 'x' }))
    await shared.scene.send('lines', [...keys, ...keys])
    const jobs = await shared.scene.take('lines', 300)
    await until(
      'all are met',
      async () => (await shared.scene.receive('lines')) && (await phases()).blocked === 300,
    )
    await shared.scene.acknowledge('lines', { release: jobs.map(({ receipt }) => ({ receipt })) })
    assert.equal(await changeAll({ action: 'remove', state: 'unfinished' }), 600)
    assert.deepEqual(await list({}), [])
  })

  test('a search finds all of more large jobs than one page reads', async () => {
    const { add, list } = await newQueue('large')
    const ids = Array.from({ length: 40 }, (_, i) => `j${i}`)
    for (const id of ids) await add({ id, value: `${'x'.repeat(512 * 1024)} needle` })
    assert.deepEqual(idsOf(await list({ state: 'available', search: 'needle' })), ids)
  })

  test('a removal of many leaves the jobs that were sent after its first request', async () => {
    const { add, list, post } = await newQueue('newer')
    await add(...Array.from({ length: 501 }, (_, i) => ({ id: `old-${i}`, delayMs: HOUR_MS })))
    const body = { action: 'remove', state: 'scheduled' } as const
    const { changed, next } = await post('change-jobs', body)
    await add({ id: 'new', delayMs: HOUR_MS })
    const rest = await changeAll(asked => post('change-jobs', { after: next, ...asked }), body)
    assert.deepEqual([changed, rest.changed], [0, 501])
    assert.deepEqual(idsOf(await list({})), ['new'])
  })

  test('a job with a dead letter is listed once, beside one that has none', async () => {
    const { add, list } = await newQueue('both')
    await add({ id: 'letter' })
    await shared.scene.kill('both', 1)
    await add(failed('status', 'no'))
    assert.deepEqual(idsOf(await list({ state: 'dead', limit: 1 })).sort(), ['letter', 'status'])
  })

  test('the jobs of a copy are listed, and not changed', async () => {
    const { add, list } = await newQueue('copy')
    await add({ id: 'a' })
    const config = { 'dmq.copy.of': 'elsewhere' }
    await shared.scene.known(shared.scene.write('PATCH', '/topics/copy', { config }))
    const url = `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/copy/change-jobs`
    const { body } = await ask('POST', url, { action: 'remove', state: 'available' })
    assert.match(body.error?.message, /dmq topic promote copy/)
    assert.deepEqual(idsOf(await list({})), ['a'])
  })

  test('a job that waits for its key is blocked, in its lookup as in the list', async () => {
    const { add, get, list } = await newQueue('keys', { order: 'key' })
    await add({ id: 'first', key: 'k' }, { id: 'second', key: 'k' })
    await shared.scene.take('keys', 1)
    await until(
      'it is met',
      async () => (await shared.scene.receive('keys')) && (await list({ state: 'blocked' }))[0],
    )
    assert.deepEqual(idsOf(await list({ state: 'blocked' })), ['second'])
    assert.equal((await get('job', { id: 'second' })).jobs[0].phase, 'blocked')
  })

  test('dmq explain names a queue of BullMQ as its application does, and a job by its name and id', async () => {
    const { add } = await newQueue('_x7bvideo_x7d')
    await add({ id: '7', name: 'encode' }, failed('8', 'no codec'))
    const told = await until('both are findings', async () => {
      const { findings } = await shared.scene.write('GET', '/explain/group/_x7bvideo_x7d')
      return findings.length === 2 && findings
    })
    assert.equal(told[0].what, 'the queue {video} has 1 dead job')
    assert.match(told[0].remedy, /^dmq job list '\{video\}' --state dead /)
    assert.match(told[1].what, /^the oldest unfinished job is "encode" with the id "7": it is available/)
  })

  test('dmq explain counts the attempts of a job', async () => {
    const { add } = await newQueue('again', { backoff: 'off' })
    await add({ id: 'a' })
    const [first] = await shared.scene.take('again', 1)
    await shared.scene.acknowledge('again', { release: [{ receipt: first!.receipt, reason: 'busy' }] })
    await shared.scene.take('again', 1)
    const { findings } = await shared.scene.write('GET', '/explain/group/again')
    assert.match(findings.at(-1).what, /w runs it, as attempt 2 of 20, .* Its last failure: busy$/)
  })

  test('a first page that is asked for again reads no job from the log', async t => {
    const { add, list } = await newQueue('polled')
    await add({ id: 'a', delayMs: HOUR_MS }, { id: 'b', delayMs: HOUR_MS })
    await shared.scene.bounce(1, ['polled', 'polled.scheduled'])
    const first = await list({ state: 'scheduled' })
    const reads = t.mock.method(QueueLogLeader.prototype, 'recordAt')
    assert.deepEqual([idsOf(first), await list({ state: 'scheduled' })], [['a', 'b'], first])
    assert.equal(
      reads.mock.calls.filter(call => (call.this as QueueLogLeader).targetName === 'polled').length,
      0,
    )
  })

  test('a failed job whose dead letter is deleted is still counted, listed and redriven', async () => {
    const { add, get, list, post, phases } = await newQueue('expired')
    for (const id of ['old', 'new']) {
      await add({ id })
      await shared.scene.kill('expired', 1)
      await shared.scene.advance(120_000)
    }
    const deleteLetters = (offset: number) =>
      shared.scene.atStorage('DELETE', `/records/dlq.expired?before=${offset}`)
    const seen = async () => [
      (await phases()).dead,
      (await get('reasons', {})).count,
      idsOf(await list({ state: 'dead', limit: 1 })),
    ]
    await deleteLetters(1)
    assert.deepEqual(await seen(), [2, 2, ['new', 'old']])
    await add(failed('bare', 'no'))
    await deleteLetters(2)
    assert.deepEqual(await seen(), [3, 3, ['bare', 'new', 'old']])
    assert.equal((await redriveAll(next => post('redrive', next ? { next } : {}))).reopened, 3)
    assert.deepEqual(await seen(), [0, 0, []])
  })

  test('a change of its status that retries or removes a failed job takes it from the dead ones', async () => {
    const { add, change, list, phases } = await newQueue('changed')
    const ids = ['a', 'b', 'c', 'd', 'e']
    for (const id of ids) {
      await add({ id })
      await shared.scene.kill('changed', 1)
    }
    const changes: Change[] = [
      { move: { id: 'a' } },
      { remove: { id: 'b' } },
      { moveAll: { state: 'failed', limit: 1 } },
      { removeAll: { state: 'failed', limit: 1 } },
    ]
    for (const [i, one] of changes.entries()) {
      await change([one])
      assert.deepEqual(idsOf(await list({ state: 'dead' })).sort(), ids.slice(i + 1))
      assert.equal((await phases()).dead, ids.length - i - 1)
    }
  })

  test('a list has a thousand jobs with their records, and says that there are more', async () => {
    const { add } = await newQueue('reads')
    const ids = Array.from({ length: 1_001 }, (_, i) => `j${i}`)
    await add(...ids.map(id => ({ id })))
    await shared.scene.take('reads', 600)
    const { jobs, hasMore } = await shared.scene.write('GET', '/queues/reads/jobs?limit=1000')
    assert.deepEqual([idsOf(jobs).toSorted(), hasMore], [ids.slice(0, 1_000).sort(), true])
    assert.ok(jobs.every(({ id, record }: FoundJob) => record!.value === id))
  })

  test('the failed attempts are counted as failures, and not as successes', async () => {
    const { add, change } = await newQueue('outcomes', { backoff: 'fixed', backoffMs: HOUR_MS })
    await add({ id: 'succeeds' }, { id: 'fails' }, { id: 'dies' }, { id: 'postponed' })
    const [succeeds, fails] = await shared.scene.take('outcomes', 4)
    await shared.scene.acknowledge('outcomes', {
      accept: [succeeds!.receipt],
      release: [{ receipt: fails!.receipt }],
    })
    await change([
      { end: { id: 'dies', outcome: 'failed', hasNoLetter: true } },
      { end: { id: 'postponed', outcome: 'postponed', delayMs: HOUR_MS } },
    ])
    const view = await until('the queue has heard of all', async () => {
      const view = await shared.scene.describe('outcomes')
      return view.running === 0 && view
    })
    assert.deepEqual([view.finished, view.failed], [1, 2])
    const families = await scrape(shared.scene.cluster.storage[0]!)
    const outcomes = ['accepted', 'released', 'rejected', 'died'].map(outcome =>
      sampleOf(families, 'dmq_queue_outcomes_total', { queue: 'outcomes', outcome }),
    )
    assert.deepEqual(outcomes, [1, 1, 1, 1])
  })

  test('a cursor that is not from a list is refused', async () => {
    await newQueue('cursor')
    const forged = Buffer.from(JSON.stringify({ phase: 0, after: ['x', null, null, null] })).toString(
      'base64url',
    )
    for (const after of ['0:5', forged]) {
      const url = `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/cursor/search?after=${after}`
      const { status, body } = await ask('GET', url)
      assert.deepEqual([status, body.error.code], [400, 'INVALID_REQUEST'])
    }
  })
})
