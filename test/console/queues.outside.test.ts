import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'

const MARKUP = '<img src=x onerror=alert(1)>'

describe('the console shows and changes queues', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: InnerCluster
  let scene: QueueScene

  /** Each job has its id for a value. */
  async function add(queue: string, ids: readonly string[], options = {}): Promise<void> {
    for (let from = 0; from < ids.length; from += 1_000)
      await scene.atStorage('POST', `/queues/${queue}/tracked/change`, {
        changes: ids.slice(from, from + 1_000).map(id => ({ add: { id, value: id, ...options } })),
      })
  }

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), InnerCluster.start()])
    scene = new QueueScene(cluster)
    await scene.create({ name: 'mails' })
    await scene.send('mails', [MARKUP, 'running', 'waiting', 'available'])
    await scene.kill('mails', 1, `no address\n${MARKUP}`)
    const [, job] = await scene.take('mails', 2, { worker: 'mailer-7' })
    await scene.acknowledge('mails', {
      release: [{ receipt: job!.receipt, delayMs: HOUR_MS, reason: 'busy' }],
    })
    await add('mails', ['remind-ada', 'remind-bob'], { delayMs: HOUR_MS })
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  // The tests of `mails` come first: a minute after its jobs were sent, that queue is shown as behind.

  test('a queue shows its jobs by state, and a dead one with its reason; it is paused, and its dead job retried', async () => {
    await using visit = await Visit.open(browser, cluster.url, 'queues')
    await visit.rows('Queues', ([row]) => row!.slice(0, 9).join() === 'mails,has dead jobs,2,1,1,1,0,0,1')
    await visit.isAccessible()

    await visit.go('queues/mails')
    await visit.sees(/^Jobs\s+Keys\s+Repeating\s+Workers\s+Subscription$/, 'main .tabs')
    await visit.sees(
      /^all 6\s+scheduled 2\s+available 1\s+running 1\s+retrying 1\s+blocked 0\s+completed 0\s+dead 1$/,
      '.states',
    )
    const jobs = await visit.records('Jobs', all => all.length === 6)
    assert.deepEqual(
      jobs.map(({ State, Data, Latest, When }) => [State, Data, Latest, When!.split(' ')[0]]),
      [
        ['running', 'running', 'mailer-7', 'began'],
        ['available', 'available', '', 'sent'],
        ['retrying', 'waiting', 'busy', 'due'],
        ['scheduled', 'remind-ada', '', 'due'],
        ['scheduled', 'remind-bob', '', 'due'],
        ['dead', MARKUP, `no address\n${MARKUP}`, 'died'],
      ],
    )
    await visit.sees(/^What has waited longest$/, 'details')
    await visit.page.getByText('What has waited longest').click()
    await visit.sees(/oldest unfinished job is/)
    await visit.isAccessible()

    await visit.page.getByRole('link', { name: 'dead 1' }).click()
    await visit.press('Pause')
    await visit.sees(/dmq queue pause mails/)
    await visit.press('Pause')
    await visit.sees(/the queue mails is paused.*the button Resume/s)

    await visit.press('Retry all')
    await visit.sees(/This takes 1 dead job\..*dmq job retry mails --state dead/s, 'dialog')
    await visit.isAccessible()
    await visit.press('Retry')
    await visit.sees(/1 job retried/)
    await visit.sees(/No job is dead/)
    const { isPaused, available } = await scene.describe('mails')
    assert.deepEqual([isPaused, available], [true, 2])
  })

  test('a scheduled job is found by its id, and removed', async () => {
    await using visit = await Visit.open(browser, cluster.url, 'queues/mails?state=scheduled')
    await visit.rows('Jobs', rows => rows.length === 2)
    await visit.fill({ 'Search jobs': 'remind-bob' })
    await visit.press('Search')
    await visit.rows('Jobs', rows => rows.length === 1)
    await visit.press('Remove remind-bob')
    await visit.isAccessible()
    await visit.press('Remove')
    await visit.sees(/1 job removed.*No job matches/s)
    assert.equal((await scene.describe('mails')).phases!.scheduled, 1)

    await visit.go('groups/mails')
    await visit.sees(/This is a queue/)
  })

  test('a job is followed from its progress to its result, and all that it tells stays text', async () => {
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const queue = await connection.createQueue('reports', { backoff: 'off' })
    await queue.send(MARKUP, { id: '0:7', name: MARKUP })
    const [half, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    queue.work(
      async job => {
        if (job.attempt === 1) throw new Error(MARKUP)
        await Promise.all([job.log(MARKUP), job.progress(20), half.promise])
        await Promise.all([job.progress(60), done.promise])
        return { html: MARKUP }
      },
      { onError() {} },
    )
    await using visit = await Visit.open(browser, cluster.url, 'queues/reports?state=running')
    await visit.records('Jobs', ([job]) => job!.Name === MARKUP && job!.Latest!.includes('20 %'))
    await visit.isAccessible()
    await visit.page.getByRole('link', { name: '0:7' }).click()
    await visit.sees(/Progress.*20 %.*Failures.*<img src=x.*Data.*<img src=x.*Log.*<img src=x/s, '.job')
    half.resolve()
    await visit.sees(/60 %/, '.job')
    done.resolve()
    await visit.sees(/completed.*Result.*"html": "<img src=x.*dmq job show reports --run 0:7@/s, '.job')
    await visit.isAccessible()
    await visit.go('queues/reports?state=completed')
    await visit.records('Jobs', ([job]) => job!.Latest === JSON.stringify({ html: MARKUP }))
    await scene.write('DELETE', '/queues/reports')
  })

  test('the page of a parent draws its flow, retries what has failed in it, and cancels the rest', async () => {
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const books = await connection.createQueue('books')
    const pages = await connection.createQueue('pages', { attempts: 1 })
    const torn = { queue: pages, id: 'torn', name: MARKUP, value: 1, ifFailed: 'wait' } as const
    const children = [
      { id: 'chapter', value: 0, children: [torn, { queue: pages, id: 'fine', value: 2 }] },
      { id: MARKUP, value: 3 },
    ]
    await books.send(0, { id: 'book', children })
    const worker = pages.work(job => job.id === 'torn' && Promise.reject(new Error(MARKUP)), { onError() {} })
    await using visit = await Visit.open(browser, cluster.url, 'queues/books?job=book&by=id')
    await visit.sees(
      /^book in books blocked by 2 children\n├─ chapter in books blocked by 1 child\n│ {2}├─ torn <img src=x.* in pages\s+dead\s+Error: <img [^>]*>\n│ {2}└─ fine in pages completed\n└─ <img src=x.* in books available$/,
      '.flow',
    )
    await visit.isAccessible()
    await worker.stop()

    await visit.press('Retry failed descendants')
    await visit.press('Retry')
    await visit.sees(/torn .* in pages available.*\n.*fine in pages completed/, '.flow')
    await visit.press('Cancel flow')
    await visit.press('Cancel flow')
    await visit.sees(
      /^book in books\s+dead\s+its flow was cancelled\n.*torn [^\n]* removed\n.* removed$/s,
      '.flow',
    )
    assert.equal(await visit.page.getByRole('button', { name: 'Cancel flow' }).count(), 0)
    for (const name of ['books', 'pages']) await scene.write('DELETE', `/queues/${name}`)
  })

  test('the keys of a queue are listed by their backlogs; one is paused and limited, and leads to its jobs', async () => {
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const queue = await connection.createQueue('tenants', { fair: true })
    await queue.sendMany([MARKUP, MARKUP, MARKUP, 'bakery', 'bakery'].map((key, value) => ({ key, value })))
    await queue.send(5)
    await using visit = await Visit.open(browser, cluster.url, 'queues/tenants')
    await visit.page.getByRole('link', { name: 'Keys', exact: true }).click()
    const keys = await visit.records('Keys', rows => rows.length === 3)
    assert.deepEqual(
      keys.map(({ Key, Available }) => `${Key}: ${Available}`),
      [`${MARKUP}: 3`, 'bakery: 2', 'no key: 1'],
    )
    await visit.isAccessible()

    await visit.press(`Change ${MARKUP}`)
    await visit.choose('Its jobs', 'pause')
    await visit.fill({ Weight: '3', Rate: '0' })
    await visit.sees(/dmq queue set-key tenants --key '<img.*' --pause --weight 3 --rate ''/)
    await visit.isAccessible()
    await visit.press('Save')
    await visit.page.getByRole('link', { name: 'Paused, held or with settings' }).click()
    const [paused] = await visit.records('Keys', rows => rows.length === 1)
    assert.deepEqual(
      [paused!.Blocked, paused!.State, paused!.Settings],
      ['3', 'paused', 'weight 3, rate unlimited'],
    )
    await visit.page.getByRole('link', { name: MARKUP }).click()
    await visit.records('Jobs', jobs => jobs.map(({ Data }) => Data).join() === '0,1,2')
    await visit.sees(/blocked 3/, '.states')
    assert.doesNotMatch(await visit.page.locator('main').innerText(), /Oldest blocked/)
    await scene.write('DELETE', '/queues/tenants')
  })

  test('among 10,000 keys the failing one is found with its reason, paused and purged, while a worker runs', async () => {
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const queue = await connection.createQueue('webhooks', {
      fair: true,
      backoff: 'fixed',
      backoffMs: HOUR_MS,
    })
    const reason =
      'POST https://webhooks.initech.example/orders failed: the endpoint answers 503 Service Unavailable'
    await queue.sendMany(
      Array.from({ length: 10_000 }, (_, value) => ({ key: `customer-${value}`, value, delay: '1h' })),
    )
    await queue.sendMany(
      Array.from({ length: 60 }, (_, value) => ({ key: value % 2 ? 'initech' : 'fine', value })),
    )
    const worker = queue.work(({ key }) => assert(key !== 'initech', new Error(reason)), {
      onError: () => {},
    })
    await using visit = await Visit.open(browser, cluster.url, 'queues/webhooks/keys?range=day')
    await visit.sees(/30 jobs of webhooks wait for a retry.*"initech".*503/s, '.findings')
    await visit.sees(
      /^dmq queue keys webhooks --by failures$/,
      '.findings li:first-child .inline-command:first-of-type code',
    )
    await visit.rows('Keys')
    const answer = Promise.withResolvers<void>()
    await visit.page.route(/by=failures/, route => answer.promise.then(() => route.continue()))
    await visit.page.getByRole('link', { name: 'Most failures' }).click()
    await visit.sees(/Open this key\s+Searching…/)
    assert.equal(await visit.page.getByRole('table').count(), 0)
    answer.resolve()
    await visit.records(
      'Keys',
      rows =>
        rows.map(row => [row.Key, row.Retrying, row['Last failure']]).join() ===
        `initech,30,Error: ${reason}`,
    )
    await visit.isAccessible()
    await visit.fill({ 'Name of a key': 'initech' })
    await visit.press('Open this key')
    await visit.sees(/^all 30\s+scheduled 0.*retrying 30/s, '.states')
    await visit.press('Pause')
    await visit.press('Pause')
    await visit.sees(/State\s+paused/, '.facts')
    await queue.send(60, { key: 'initech' })
    await visit.press('Search')
    await visit.records('Jobs', jobs => jobs.some(({ Latest }) => Latest === 'its key is paused'))
    await visit.page.getByRole('link', { name: 'retrying 30' }).click()
    await visit.records('Reasons', ([first]) => first!.Jobs === '30')
    await visit.isAccessible()
    await visit.press('Purge')
    await visit.sees(/This takes 31 jobs.*State\s+unfinished\s+Key\s+initech/s, 'dialog')
    await visit.fill({ 'Type webhooks to confirm': 'webhooks' })
    await visit.press('Remove')
    await visit.sees(/31 jobs removed\..*all 0/s)
    assert.equal((await queue.counts()).scheduled, 10_000)
    // The queue has scheduled jobs, but this key has none to run now.
    await queue.send(61, { key: 'initech' })
    await visit.go('queues/webhooks/keys?key=initech')
    await visit.sees(/^Remove all matches$/, '.job-actions')
    await visit.go('queues/webhooks/keys?contains=R-9876')
    await visit.records('Keys', rows => rows.map(({ Key }) => Key).join() === 'customer-9876')
    await worker.stop()
    await scene.write('DELETE', '/queues/webhooks')
  })

  test('one job is found among 5,000 dead ones, and only that one runs again', async () => {
    await scene.create({ name: 'hooks' })
    await scene.send(
      'hooks',
      Array.from({ length: 5_000 }, (_, n) => ({
        value: `{"order":"o-${n}"}`,
        headers: [{ name: 'dmq-job-id', value: `hook-${n}` }],
      })),
    )
    await scene.kill('hooks', 4_000, 'timed out')
    await scene.kill('hooks', 1_000, 'refused')
    await using visit = await Visit.open(browser, cluster.url, 'queues/hooks/jobs?state=dead')
    await visit.records('Jobs', ([first]) => first!.Id === 'hook-4999')
    await visit.rows(
      'Reasons',
      rows => rows.map(row => row.slice(0, 2)).join() === '4,000,timed out,1,000,refused',
    )
    await visit.sees(/Backlog.*Mean wait.*Mean run time.*Finished.*Failed/s)
    await visit.isAccessible()
    await visit.page.getByRole('link', { name: 'Next page' }).click()
    await visit.records('Jobs', ([first]) => first!.Id === 'hook-4899')

    await visit.fill({ Where: 'order = "o-1234"' })
    await visit.press('Search')
    await visit.records('Jobs', jobs => jobs.length === 1)
    await visit.page.getByRole('link', { name: 'hook-1234' }).click()
    await visit.sees(/timed out.*o-1234/s, '.job')
    assert.match(await visit.copied('Copy link'), /#\/queues\/hooks\?job=0-1234&by=run$/)
    await visit.isAccessible()
    await visit.press('Retry')
    await visit.sees(/dmq job retry hooks --run 0-1234/)
    await visit.press('Retry')
    await visit.sees(/State\s+available/, '.job')
    await visit.page.goBack()
    await visit.sees(/No job matches/)
    assert.deepEqual(
      (await scene.take('hooks', 1)).map(({ value }) => value),
      ['{"order":"o-1234"}'],
    )
    const { available, dead } = await scene.describe('hooks')
    assert.deepEqual([available, dead], [0, 4_999])
    const { lag, failedRate } = await scene.write('GET', '/trends?queue=hooks')
    assert.deepEqual([lag.length > 0, failedRate.length], [true, lag.length])
  })

  test('the record of a dead letter offers a retry', async () => {
    await using visit = await Visit.open(browser, cluster.url, 'topics/dlq.hooks?record=0:7')
    await visit.press('Retry')
    await visit.sees(/dmq job retry hooks --run 0-7/)
    await visit.press('Retry')
    await visit.sees(/The job is available again/)
  })

  test('dead jobs are removed by their reason', async () => {
    await using visit = await Visit.open(browser, cluster.url, 'queues/hooks/jobs?state=dead&reason=refused')
    await visit.press('Remove all matches')
    await visit.sees(/This takes 1,000 dead jobs, all that match/)
    await visit.fill({ 'Type hooks to confirm': 'hooks' })
    await visit.press('Remove')
    await visit.sees(/1,000 jobs removed.*No job matches/s)
    assert.equal((await scene.describe('hooks')).dead, 3_998)
  })

  test('a selection, all matches and a whole state are changed, and no other job', async () => {
    await scene.create({ name: 'sms' })
    await add('sms', ['de-1', 'de-2', 'de-3', 'fr-1', 'fr-2', 'it-1'], { delayMs: HOUR_MS })
    await add('sms', [...Array.from({ length: 1_100 }, (_, n) => `spam ${n}`), 'de-4'])
    await using visit = await Visit.open(browser, cluster.url, 'queues/sms?state=scheduled')
    const hasCounts = (scheduled: string, available: string) =>
      visit.sees(new RegExp(`scheduled ${scheduled}\\s+available ${available}\\s`), '.states')

    for (const id of ['fr-1', 'it-1']) await visit.page.getByLabel(`Select ${id}`).check()
    await visit.isAccessible()
    await visit.press('Run 2 selected now')
    await visit.press('Run now')
    await visit.sees(/2 jobs made due/)
    await hasCounts('4', '1,103')

    await visit.go('queues/sms?search=spam')
    await visit.press('Remove all matches')
    await visit.sees(
      /This takes 1,100 jobs, all that match.*dmq job remove sms --state all --search spam --yes/s,
    )
    await visit.sees(/^State\s+all, also completed and dead\s+Search\s+spam$/, 'dialog .facts')
    await visit.fill({ 'Type sms to confirm': 'sms' })
    await visit.press('Remove')
    await visit.sees(/1,100 jobs removed\./)
    await hasCounts('4', '3')

    await visit.go('queues/sms?search=de-')
    await visit.press('Run all matches now')
    await visit.sees(/This takes 3 scheduled or retrying jobs, all that match/)
    await visit.press('Run now')
    await hasCounts('1', '6')

    await visit.go('queues/sms?state=available&search=de-')
    await visit.rows('Jobs', rows => rows.length === 4)
    await visit.page.getByLabel('Select this page').check()
    await visit.press('Remove 4 selected')
    await visit.press('Remove')
    await hasCounts('1', '2')

    await visit.go('queues/sms?state=available')
    await visit.press('Remove all')
    await visit.sees(/This takes 2 available or blocked jobs\./)
    await visit.fill({ 'Type sms to confirm': 'sms' })
    await visit.press('Remove')
    await hasCounts('1', '0')
  })

  test('a failed job of BullMQ is found by its data and shows its stack; all with its reason are retried', async t => {
    const backend = dmqBackend({ urls: cluster.storage[0]!.url })
    const app = new Application(createRequire(import.meta.url)('bullmq'), backend)
    t.after(() => app.close())
    const videos = app.queue('{video}')
    const clips = ['a.mov', 'b.mov', 'c.mov', MARKUP]
    await videos.addBulk(
      clips.map((clip, n) => ({ name: 'encode', data: { clip, n }, opts: { attempts: 2 } })),
    )
    let hasCodec = false
    const encoded: string[] = []
    app.worker('{video}', async function encodeClip({ data: { clip, n } }: any) {
      if (clip === MARKUP) throw new Error(`no file ${MARKUP}`)
      if (!hasCodec) throw new Error(`no codec for clip ${n}`)
      encoded.push(clip)
    })
    await using visit = await Visit.open(browser, cluster.url, 'queues?contains={vid')
    await visit.records('Queues', ([queue]) => queue!.Name === '{video}' && queue!.Dead === '4')
    await visit.page.keyboard.press('/')
    await visit.fill({ 'Topic, group or queue': '{vid' })
    await visit.page.getByRole('link', { name: '{video} queue' }).click()

    await visit.sees(/Queues \/ \{video\}/, 'h1')
    await visit.fill({ 'Search jobs': 'b.mov' })
    await visit.press('Search')
    await visit.records('Jobs', jobs => jobs.length === 1 && jobs[0]!.State === 'dead')
    await visit.page.getByRole('link', { name: '2', exact: true }).click()
    await visit.sees(
      /2 of 2.*(Error: no codec for clip 1\n +at [^\n]*encodeClip.*){2}"clip": "b.mov".*Options/s,
      '.job',
    )
    await visit.isAccessible()

    hasCodec = true
    await visit.go('queues/{video}?state=dead')
    await visit.page.getByRole('link', { name: 'no codec for clip <n>' }).click()
    await visit.press('Retry all matches')
    await visit.sees(/This takes 3 dead jobs, all that match/)
    await visit.press('Retry')
    await visit.sees(/completed 3\s+dead 1.*3 jobs retried\./s)
    assert.deepEqual(encoded.splice(0).sort(), clips.slice(0, 3))

    await visit.go('queues/{video}?job=4')
    await visit.sees(/Error: no file <img src=x/, '.job')
    await visit.press('Edit data')
    await visit.page.getByRole('textbox', { name: 'Data' }).fill('{"clip":')
    await visit.sees(/This is not JSON/)
    await visit.page.getByRole('textbox', { name: 'Data' }).fill('{"clip":"d.mov"}')
    await visit.press('Save')
    await visit.sees(/"clip": "d.mov"/, '.job')
    await visit.press('Retry')
    await visit.press('Retry')
    await visit.sees(/State\s+completed/, '.job')
    await visit.press('Run again')
    await visit.press('Run again')
    await until('the second run', async () => encoded.length === 2)
    assert.deepEqual(encoded, ['d.mov', 'd.mov'])

    await visit.go('queues/{video}/subscription')
    await visit.rows('Partitions')
    assert.doesNotMatch(await visit.page.locator('main').innerText(), /Attempts|Backoff/)
  })

  test('a job scheduler of BullMQ is among the repeating jobs, and can only be deleted', async t => {
    const backend = dmqBackend({ urls: cluster.storage[0]!.url })
    const app = new Application(createRequire(import.meta.url)('bullmq'), backend)
    t.after(() => app.close())
    const backups = app.queue('backups')
    await backups.upsertJobScheduler('nightly', { pattern: '0 3 * * *' })
    await using visit = await Visit.open(browser, cluster.url, 'queues/backups/repeating')
    await visit.records('Repeating jobs', ([one]) => one!.Name === 'nightly' && one!.Actions === 'Delete')
    await visit.press('Delete nightly')
    await visit.press('Delete')
    await visit.sees(/No job repeats/)
    assert.deepEqual(await backups.getJobSchedulers(), [])
  })

  test('limits are changed and pinned, idle workers are listed, and reasons are grouped without their addresses', async () => {
    await scene.create({ name: 'crm', rate: '100/s' })
    await scene.send('crm', ['a', 'b', 'c'])
    for (const reason of [
      'no mailbox ada@example.com',
      'no mailbox bob@example.org',
      'no mailbox eve@example.org today',
    ])
      await scene.kill('crm', 1, reason)
    await using visit = await Visit.open(browser, cluster.url, 'queues/crm/jobs?state=dead')
    await visit.page.getByRole('link', { name: 'no mailbox <email>', exact: true }).click()
    await visit.rows('Jobs', rows => rows.length === 2)

    await visit.press('Limits')
    await visit.fill({ Rate: '', 'Max running': '3' })
    await visit.page.getByLabel('When an application starts').selectOption('pin')
    await visit.sees(/dmq queue limit crm --rate '' --max-running 3 --pin\s/)
    await visit.isAccessible()
    await visit.press('Save')
    await visit.sees(/Max running\s*3\s*Limits\s*pinned/)
    const { rate, maxRunning, areLimitsPinned } = (await scene.describe('crm')).settings!
    assert.deepEqual([rate, maxRunning, areLimitsPinned], [null, 3, true])

    await visit.go('queues/crm/workers')
    const waiting = scene.take('crm', 1, { worker: 'syncer' })
    await visit.rows('Workers', rows => rows.some(row => row.join() === 'syncer,idle'))
    await scene.send('crm', ['d'])
    await waiting
    await visit.rows('Workers', rows => rows.some(row => row.join() === 'syncer,1'))
  })

  test('a repeating job shows its next runs, and how the last ones ended; it is run now, paused and deleted', async () => {
    await scene.atStorage('PUT', '/schedules/mails.scheduled/repeats', {
      name: MARKUP,
      value: '1',
      cron: '0 0 29 2 *',
    })
    await using visit = await Visit.open(browser, cluster.url, 'queues/mails/repeating')
    const [row] = await visit.rows('Repeating jobs')
    assert.deepEqual(row!.slice(0, 2), [MARKUP, '0 0 29 2 * (UTC)'])
    await visit.isAccessible()
    await visit.press(`Run now ${MARKUP}`)
    await visit.press('Run now')
    await visit.rows('Repeating jobs', ([one]) => one![3]!.endsWith('unfinished'))
    await scene.write('POST', '/queues/mails/resume')
    await scene.kill('mails', 3, 'no report; at make (report.js:1:1)')
    await visit.rows('Repeating jobs', ([one]) => one![3]!.endsWith('dead: no report'))
    await visit.press(`Pause ${MARKUP}`)
    await visit.sees(/dmq cron pause mails/)
    await visit.press('Pause')
    await visit.rows('Repeating jobs', ([one]) => one![2] === 'paused')
    await visit.press(`Resume ${MARKUP}`)
    await visit.press('Resume')
    await visit.rows('Repeating jobs', ([one]) => one![2] !== 'paused')
    await visit.press(`Delete ${MARKUP}`)
    await visit.press('Delete')
    await visit.sees(/No job repeats/)
  })
})
