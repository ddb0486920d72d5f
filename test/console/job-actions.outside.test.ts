import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, before, describe, type TestContext, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { until } from '../harness/until.ts'
import { named } from '../queues/many-jobs-scene.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'

describe('an action on jobs takes exactly what was shown', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: InnerCluster
  let scene: QueueScene
  let dmq: ReturnType<typeof connect>
  const open = (place: string) => Visit.open(browser, cluster.url, place)
  async function die(queue: string, count: number, reason: string): Promise<void> {
    await scene.send(queue, named(reason, count))
    await scene.kill(queue, count, reason)
  }
  function bullmq(t: TestContext): Application {
    const backend = dmqBackend({ urls: cluster.storage[0]!.url })
    const app = new Application(createRequire(import.meta.url)('bullmq'), backend)
    t.after(() => app.close())
    return app
  }

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), InnerCluster.start()])
    scene = new QueueScene(cluster)
    dmq = connect({ urls: cluster.storage[0]!.url })
  })
  after(async () => {
    await dmq?.close({ graceMs: 0 })
    await Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()])
  })

  test('a reason takes its own jobs, and none that dies after the count; a new reason gets its row', async () => {
    await scene.create({ name: 'pay' })
    await die('pay', 30, 'Payment failed')
    await die('pay', 12, 'Payment failed: card reported stolen')
    await using visit = await open('queues/pay?state=dead')
    await visit.rows('Reasons', rows => rows.length === 2)
    await die('pay', 1, 'SMTP 550')
    await die('pay', 1, 'SMTP 421')
    await visit.rows('Reasons', rows => rows.length === 4)

    await scene.send('pay', ['running during the count'])
    const [late] = await scene.take('pay', 1)
    await visit.page.getByRole('link', { name: 'Payment failed', exact: true }).click()
    await visit.press('Retry all matches')
    await visit.sees(/This takes 30 dead jobs.*--reason-group 'Payment failed'/s, 'dialog')
    await scene.acknowledge('pay', { reject: [{ receipt: late!.receipt, reason: 'Payment failed' }] })
    await die('pay', 2, 'Payment failed')
    await visit.press('Retry')
    await visit.sees(/^30 jobs retried\.$/, '[role=status].notice')
    const { available, dead } = await scene.describe('pay')
    assert.deepEqual({ available, dead }, { available: 30, dead: 17 })
  })

  test('a purge leaves the events that have come after its count', async () => {
    await scene.create({ name: 'held', fair: true, order: 'key' })
    const events = (values: string[]) => values.map(value => ({ key: 'acme', value }))
    await scene.send('held', events(named('old', 3_000)))
    await until('some are parked', async () => (await scene.describe('held')).subscription!.parked > 0)
    await using visit = await open('queues/held?state=available')
    await visit.press('Remove all')
    await visit.sees(/This takes 3,000 /, 'dialog')
    await scene.send('held', events(['new-0', 'new-1']))
    await visit.fill({ 'Type ': 'held' })
    await visit.press('Remove')
    // The line of progress has the same words, and goes on with "so far".
    await visit.sees(/ jobs removed\./)
    const values: unknown[] = []
    const worker = dmq.queue('held', { format: 'text' }).work(job => void values.push(job.value))
    await until('the new ones have run', async () => values.includes('new-1'))
    await worker.stop()
    assert.deepEqual(values, ['new-0', 'new-1'])
  })

  test('the page of a job shows its steps and its wait, and sends the signal', async () => {
    const queue = await dmq.createQueue<null, unknown>('approvals', { topic: false })
    await queue.send(null, { id: 'doc', keepCompleted: { count: 1 } })
    queue.work(async job => {
      await job.step('ocr', () => '<b>text</b>')
      return job.waitForSignal('approved')
    })
    await using visit = await open('queues/approvals?job=doc')
    await visit.sees(/approved/, '.job')
    await visit.sees(/ocr.*"<b>text<\/b>"/s)
    await visit.press('Send signal')
    await visit.fill({ Value: '{"by": "ops"}' })
    await visit.sees(/dmq job signal approvals --run doc@\S+ --name approved/, 'dialog')
    await visit.press('Send')
    assert.deepEqual(await queue.result('doc'), { by: 'ops' })
    await visit.rows('Steps', rows => rows.length === 2)
  })

  test('the page of a dead job stays with it when its id is used again, and so do its buttons', async () => {
    const queue = await dmq.createQueue<object>('again', { topic: false })
    await queue.send({ text: 'first' }, { id: 'report' })
    await scene.kill('again', 1)
    await using visit = await open('queues/again?job=report')
    await visit.sees(/State\s+dead/, '.job')
    await queue.send({ text: 'second' }, { id: 'report', delay: '1h' })

    await visit.press('Edit data')
    await visit.page.getByRole('textbox', { name: 'Data' }).fill('{\n  "text": "edited one"\n}')
    await visit.press('Save')
    await visit.sees(/"text": "edited one"/, '.job')
    const found = async (search: string) => (await queue.jobs({ state: 'all', search })).map(job => job.phase)
    assert.deepEqual(await Promise.all(['"text":"edited one"', 'first', 'second'].map(found)), [
      ['dead'],
      [],
      ['scheduled'],
    ])

    await visit.go('queues/again?state=dead')
    await visit.page.getByRole('link', { name: 'report' }).click()
    await visit.sees(/State\s+dead/, '.job')
    await visit.press('Remove')
    await visit.press('Remove')
    await visit.sees(/1 job removed.*This job is gone/s)
    assert.deepEqual(
      (await queue.jobs({ state: 'all' })).map(({ value }) => value),
      [{ text: 'second' }],
    )
  })

  test('a job that is in another state by the time of the click is asked about again', async () => {
    await scene.create({ name: 'moved' })
    await die('moved', 1, 'broken')
    await using visit = await open('queues/moved?state=dead')
    await visit.press('Remove 0-0')
    await visit.sees(/dmq job remove moved/, 'dialog')
    await scene.write('POST', '/queues/moved/redrive', {})
    await visit.press('Remove')
    await visit.sees(/This job is available by now, so nothing was done/, 'dialog')
    assert.equal((await scene.describe('moved')).available, 1)
    await visit.press('Remove')
    await visit.sees(/1 job removed/)
  })

  test('each dead run of a repeating job has its page, and a part of a name finds it', async () => {
    await scene.create({ name: 'nightly', topic: false })
    const repeats = '/schedules/nightly.scheduled/repeats'
    for (const name of ['Sales-Report', 'other'])
      await scene.atStorage('PUT', repeats, { name, value: '1', cron: '0 0 29 2 *' })
    await using visit = await open('queues/nightly/repeating?named=report')
    await visit.rows('Repeating jobs', rows => rows.map(([name]) => name).join() === 'Sales-Report')
    for (const reason of ['no disk; at first (a.js:1:1)', 'no mail; at second (a.js:2:1)']) {
      await visit.press('Run now Sales-Report')
      await visit.press('Run now')
      await scene.kill('nightly', 1, reason)
    }
    await visit.rows('Repeating jobs', ([row]) => /dead: no mail.*dead: no disk/.test(row![3]!))
    await visit.page.locator('td.runs a').last().click()
    await visit.sees(/State\s+dead.*no disk\n +at first/s, '.job')
    await visit.press('Retry')
    await visit.press('Retry')
    await visit.sees(/State\s+available/, '.job')
    assert.equal((await scene.describe('nightly')).dead, 1)
  })

  test('a job scheduler of BullMQ shows its last runs, and its next job cannot be removed', async t => {
    const app = bullmq(t)
    const queue = app.queue('sweeps')
    await queue.upsertJobScheduler('hourly', { every: HOUR_MS })
    app.worker('sweeps', () => Promise.reject(new Error('no broom')))
    await using visit = await open('queues/sweeps/repeating')
    await visit.rows('Repeating jobs', ([row]) => row![3]!.endsWith('dead: no broom'))
    await visit.go('queues/sweeps?state=scheduled')
    await visit.press(/^Remove repeat:hourly/)
    await visit.press('Remove')
    await visit.sees(/scheduler/, 'dialog .problem')
    assert.equal(await queue.getDelayedCount(), 1)
  })

  test('a worker of BullMQ that waits for its limiter is counted', async t => {
    const app = bullmq(t)
    const queue = app.queue('limited')
    await queue.addBulk(named('job', 6).map(name => ({ name, data: {} })))
    app.worker('limited', async () => {}, { limiter: { max: 1, duration: HOUR_MS } })
    await until('the first has run', async () => (await queue.getCompletedCount()) === 1)
    await using visit = await open('queues/limited/workers')
    await visit.rows('Workers', rows => rows.length === 1 && rows[0]![1] === 'idle')
  })

  test('a parent says that its child waits in a paused queue, and its removal names its descendants', async () => {
    const [books, pages] = [await dmq.createQueue('books'), await dmq.createQueue('pages')]
    await scene.write('POST', '/queues/pages/pause')
    await books.send(0, {
      id: 'book',
      children: named('page', 3).map(id => ({ queue: pages, id, value: 1 })),
    })
    await using visit = await open('queues/books?job=book')
    await visit.sees(/page-0 in pages available, but its queue is paused/, '.flow')
    assert.equal(await visit.page.locator('.flow a[href="#/queues/pages"]').count(), 3)
    await visit.press('Remove')
    await visit.sees(
      /descendants of job book are removed too.*3 are unfinished(.*page-\d in pages){3}/s,
      'dialog',
    )
    await visit.isAccessible()
  })

  test("a key's dialog saves only what was changed in it", async () => {
    await scene.create({ name: 'hooks', fair: true })
    const setKey = (body: object) => scene.write('POST', '/queues/hooks/keys', { key: 'acme', ...body })
    await setKey({ weight: 2, maxJobs: 50 })
    await using visit = await open('queues/hooks/keys')
    await visit.fill({ 'Name of a key': ' acme ' })
    await visit.press('Open this key')
    await visit.press('Settings')
    await setKey({ maxRunning: 7 })
    await visit.fill({ Weight: '3', 'Max jobs': '' })
    await visit.sees(/--key acme --unset max-jobs --weight 3/, 'dialog')
    await visit.press('Save')
    await visit.sees(/Settings\s+weight 3, max running 7$/m)
  })

  test('a subscription shows its filter, its lag and the key that a dead job holds, and is replayed', async () => {
    await scene.create({ name: 'billing', topic: 'orders', where: 'total > 0', order: 'key', attempts: 1 })
    await scene.create({ name: 'search', topic: 'orders' })
    await scene.send(
      'orders',
      Array.from({ length: 3_000 }, (_, total) => ({ key: 'acme', value: `{"total":${total}}` })),
    )
    const [first] = await scene.take('billing', 1)
    await scene.acknowledge('billing', { release: [{ receipt: first!.receipt, reason: 'no address' }] })
    await using visit = await open('topics/orders/queues')
    await visit.rows('Queues', rows => rows.map(([name]) => name).join() === 'billing,search')

    await visit.go('queues/billing/keys?order=dead')
    const [key] = await visit.records('Keys', ([one]) => one!.Unread !== undefined)
    assert.equal(key!.State, 'held by a dead job: 0-1')
    const numberOf = (text: string) => Number(text.replaceAll(',', ''))
    assert.equal(numberOf(key!.Blocked!) + numberOf(key!.Unread!), 2_998)
    await visit.page.getByRole('link', { name: '0-1' }).click()
    await visit.sees(/Holds its key/, '.job')

    await visit.go('queues/billing/subscription')
    await visit.sees(/Where\s+total > 0.*Parked behind their keys\s+up to/s)
    await visit.isAccessible()
    await visit.go('queues/search/subscription')
    for (const _ of [0, 1, 2])
      await scene.acknowledge('search', {
        accept: (await scene.take('search', 1_000)).map(({ receipt }) => receipt),
      })
    await visit.press('Replay')
    await visit.sees(/Up to 3,000 events will run again/, 'dialog')
    await visit.isAccessible()
    await visit.press('Replay')
    assert.equal((await scene.take('search', 1))[0]!.value, '{"total":0}')
    const { available, unread } = await scene.describe('search')
    assert.ok(available + unread! >= 2_999)
  })

  test('a replay counts the events that were written late, and leaves those that come after its count', async () => {
    await scene.create({ name: 'late' })
    const runs = async (count: number): Promise<unknown[]> => {
      const jobs = await scene.take('late', count)
      await scene.acknowledge('late', { accept: jobs.map(({ receipt }) => receipt) })
      return jobs.map(({ value }) => value)
    }
    const eventAt = (value: string, hours: number) => ({ value, timestamp: Date.now() + hours * HOUR_MS })
    await scene.send('late', [eventAt('1', 0.75), eventAt('2', -0.25)])
    await runs(2)
    await using visit = await open('queues/late/subscription')
    await visit.press('Replay')
    await visit.sees(
      /Up to 2 events will run again.*2 lie at or behind the first event of a later time/s,
      'dialog',
    )

    await scene.send('late', [eventAt('3', -0.25)])
    await runs(1)
    const response = visit.page.waitForResponse(/\/replay\b/)
    await visit.press('Replay')
    assert.equal((await (await response).json()).events, 2)
    assert.deepEqual(await runs(1), ['2'])
  })
})
