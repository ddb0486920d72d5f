import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { CHROMIUM, launch, Visit } from '../../harness/console/browser.ts'
import { InnerCluster } from '../../harness/inner-cluster.ts'
import { unlessInstalled } from '../../harness/installed.ts'
import { connect } from '../../src/clients/queue-library/index.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'

const MARKUP = '<img src=x onerror=alert(1)>'

describe('the console shows and changes queues', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: InnerCluster
  let scene: QueueScene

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
    for (const id of ['remind-ada', 'remind-bob']) await scene.schedule('mails', id, HOUR_MS)
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  test('a tracked job is followed from its progress to its result, and all that it tells stays text', async () => {
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const queue = await connection.createQueue('reports', { backoff: 'off', track: true })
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
    await using visit = await Visit.open(browser, cluster.url, 'queues/reports/tracked')
    await visit.rows('Tracked jobs', ([row]) => row?.[1] === MARKUP && row[6]!.includes('20 %'))
    await visit.isAccessible()
    await visit.page.getByRole('link', { name: '0:7' }).click()
    await visit.sees(/Progress.*20 %.*Failed attempts.*<img src=x.*Log.*<img src=x/s, 'dialog')
    half.resolve()
    await visit.sees(/60 %/, 'dialog')
    done.resolve()
    await visit.sees(/completed.*Result.*"html": "<img src=x/s, 'dialog')
    await visit.isAccessible()
    await visit.go('queues/reports/tracked?state=completed')
    await visit.rows('Tracked jobs', ([row]) => row?.at(-1) === JSON.stringify({ html: MARKUP }))
    await scene.write('DELETE', '/queues/reports')
  })

  test('a queue shows its jobs by state, and a dead one with its reason; it is paused and redriven', async () => {
    await using visit = await Visit.open(browser, cluster.url, 'queues')
    await visit.rows('Queues', ([row]) => row!.slice(0, 7).join() === 'mails,has dead jobs,1,1,1,2,1')
    await visit.isAccessible()

    await visit.go('queues/mails')
    const jobs = await visit.rows('Jobs', rows => rows.every(row => row[1] === row[7]) && rows.length === 3)
    assert.deepEqual([jobs[0]![3], jobs[0]![5], jobs[1]![4], jobs[1]![8]], ['mailer-7', '', '', 'busy'])
    assert.match(`${jobs[0]![4]}; ${jobs[1]![5]}`, /^\d.*; in \d/)
    await visit.sees(/oldest unfinished job is offset 1 of mails-0/)
    await visit.isAccessible()

    await visit.go('queues/mails/dead')
    const [letter] = await visit.rows('Dead jobs')
    assert.deepEqual([letter![3], letter![5]], [`no address\\n${MARKUP}`, MARKUP])
    await visit.press('Pause')
    await visit.sees(/dmq queue pause mails/)
    await visit.press('Pause')
    await visit.sees(/a queue is paused.*the button Resume/s)

    await visit.press('Redrive')
    await visit.sees(/dmq queue redrive mails/)
    await visit.isAccessible()
    await visit.press('Redrive')
    await visit.sees(/1 job redriven/)
    await visit.press('Close')
    await visit.sees(/No job is dead/)
    const { isPaused, available } = await scene.describe('mails')
    assert.deepEqual([isPaused, available], [true, 2])
  })

  test('a scheduled job is found by its id, and cancelled', async () => {
    await using visit = await Visit.open(browser, cluster.url, 'queues/mails/scheduled')
    await visit.rows('Scheduled jobs', rows => rows.length === 2)
    await visit.fill({ 'Find by id': 'remind-bob' })
    await visit.rows('Scheduled jobs', rows => rows.length === 1)
    await visit.press('Cancel remind-bob')
    await visit.isAccessible()
    await visit.press('Cancel the job')
    await visit.sees(/No job with exactly this id waits/)
    assert.equal((await scene.describe('mails')).schedule!.count, 1)

    await visit.go('groups/mails')
    await visit.sees(/This is a share group/)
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
    await using visit = await Visit.open(browser, cluster.url, 'queues/hooks/dead')
    await visit.rows('Dead jobs', ([first]) => first?.[0] === '0:4999')
    await visit.rows(
      'Reasons',
      rows => rows.map(row => row.slice(0, 2)).join() === '4,000,timed out,1,000,refused',
    )
    await visit.sees(/Backlog.*Finished.*Failed/s)
    await visit.isAccessible()
    await visit.page.getByRole('link', { name: 'Older' }).click()
    await visit.rows('Dead jobs', ([first]) => first?.[0] === '0:4899')

    await visit.fill({ 'Search dead jobs': '"o-1234"' })
    await visit.rows('Dead jobs', rows => rows.length === 1 && rows[0]![6] === 'hook-1234')
    await visit.page.getByRole('link', { name: '0:1234' }).click()
    await visit.sees(/timed out.*o-1234/s, 'dialog')
    await visit.isAccessible()
    await visit.press('Retry')
    await visit.sees(/dmq queue retry hooks 0:1234/)
    await visit.press('Retry')
    await visit.sees(/No dead job matches/)
    assert.deepEqual(
      (await scene.take('hooks', 1)).map(({ offset }) => offset),
      [1_234],
    )
    const { available, dead } = await scene.describe('hooks')
    assert.deepEqual([available, dead], [0, 4_999])
    const { lag, failedRate } = await scene.write('GET', '/trends?queue=hooks')
    assert.deepEqual([lag.length > 0, failedRate.length], [true, lag.length])
  })

  test('the record of a dead letter offers a retry, and dead jobs are purged by their reason', async () => {
    await using visit = await Visit.open(browser, cluster.url, 'topics/dlq.hooks?record=0:7')
    await visit.press('Retry')
    await visit.sees(/dmq queue retry hooks 0:7/)
    await visit.press('Retry')
    await visit.sees(/The job is available again/)

    await visit.go('queues/hooks/dead?reason=refused')
    await visit.press('Purge these')
    await visit.sees(/The dead jobs that match \(1,000\) are dropped/)
    await visit.fill({ 'Type hooks to confirm': 'hooks' })
    await visit.press('Purge')
    await visit.sees(/No dead job matches/)
    assert.equal((await scene.describe('hooks')).dead, 3_998)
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
    await using visit = await Visit.open(browser, cluster.url, 'queues/crm/dead')
    await visit.page.getByRole('link', { name: 'no mailbox <email>', exact: true }).click()
    await visit.rows('Dead jobs', rows => rows.length === 2)

    await visit.press('Limits')
    await visit.fill({ Rate: '', 'Max running': '3' })
    await visit.page.getByLabel('When an application starts').selectOption('pin')
    await visit.sees(/dmq queue limit crm --max-running 3 --pin --rate ''/)
    await visit.isAccessible()
    await visit.press('Save')
    await visit.sees(/Max running\s*3\s*Limits\s*pinned/)
    const { rate, maxRunning, areLimitsPinned } = (await scene.describe('crm')).settings!
    assert.deepEqual([rate, maxRunning, areLimitsPinned], [null, 3, true])

    await visit.go('queues/crm/workers')
    const waiting = scene.take('crm', 1, { worker: 'syncer' })
    await visit.rows('Workers', rows => rows.some(row => row.join() === 'syncer,HTTP,idle'))
    await scene.send('crm', ['d'])
    await waiting
    await visit.rows('Workers', rows => rows.some(row => row.join() === 'syncer,HTTP,1'))
  })

  test('a repeating job shows its next runs, and how the last ones ended; it is run now, paused and stopped', async () => {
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
    await visit.sees(/dmq queue pause-repeating mails/)
    await visit.press('Pause')
    await visit.rows('Repeating jobs', ([one]) => one![2] === 'paused')
    await visit.press(`Resume ${MARKUP}`)
    await visit.press('Resume')
    await visit.rows('Repeating jobs', ([one]) => one![2] !== 'paused')
    await visit.press(`Stop ${MARKUP}`)
    await visit.press('Stop')
    await visit.sees(/No job repeats/)
  })
})
