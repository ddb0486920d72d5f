// Runs the sample with which each page on jobs begins, as it stands. All share one cluster, since each has a queue of its own.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, type TestContext, test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { freePortsInRow } from '../harness/ports.ts'
import { until, within } from '../harness/until.ts'
import { runSample, type Sample, samplesIn, samplesOf } from './samples.ts'

let cluster: Cluster
before(async () => {
  cluster = await startCluster()
})
after(() => cluster?.stop())

function run(t: TestContext, page: string, env: NodeJS.ProcessEnv = {}): Sample {
  return runSample(t, cluster, samplesOf(page)[0], { env })
}

async function assertExitsOn(signal: NodeJS.Signals, { child }: Sample): Promise<void> {
  const ended = once(child, 'exit')
  child.kill(signal)
  assert.deepEqual(await within('the sample exits', ended), [0, null])
}

const PRINTS: Readonly<Record<string, readonly string[]>> = {
  retries: [1, 2, 3].map(attempt => `attempt ${attempt} failed: the receiver is down`),
  'delayed-jobs': ['for Ada'],
  cron: ['daily: sales'],
  deduplication: ['order-17 is a duplicate', 'the first'],
  'rate-limits': ['call 1', 'call 2', 'call 3'],
  priorities: ['a new upload', 'an old album'],
  'results-and-progress': ['{ pages: 10 }'],
  flows: ['page 1, page 2, page 3'],
  'fair-queues': ['acme: order 1', 'bakery: order 4', 'acme: order 2', 'acme: order 3'],
  'jobs-with-steps': [
    'attempt 1 writes the invoice',
    'attempt 2 prints the label for i-17',
    'o-1 is shipped, approved by sales',
  ],
  batches: ['a batch of 3'],
  'events-as-jobs': ['o-1 is placed, in attempt 2', 'o-1 is paid, in attempt 1'],
  'managing-jobs': ['available', '0'],
}

for (const [page, lines] of Object.entries(PRINTS))
  test(`${page}.md: the sample prints what the page says`, t => run(t, page).prints(...lines))

test('clients.md: the sample for Node reads what it has written, and exits after Ctrl-C', async t => {
  await cluster.createTopic('events')
  const sample = runSample(t, cluster, samplesIn('clients')[0])
  await sample.prints('received {"sum":12}')
  await assertExitsOn('SIGINT', sample)
})

test('graceful-shutdown.md: after SIGTERM the sample finishes its job, and exits', async t => {
  const sample = run(t, 'graceful-shutdown')
  await sample.prints('encoding holiday.mp4')
  await assertExitsOn('SIGTERM', sample)
  await sample.prints('encoding holiday.mp4', 'finished holiday.mp4')
  assert.deepEqual(await cluster.jobs('videos'), [])
})

test('going-to-production.md: the sample runs its job, is ready, and exits after SIGTERM', async t => {
  const [port] = await freePortsInRow(1)
  const sample = run(t, 'going-to-production', { PORT: `${port}` })
  await sample.prints('invoice for order 17')
  assert.equal((await fetch(`http://localhost:${port}`)).status, 200)
  await assertExitsOn('SIGTERM', sample)
})

/** Runs a later sample of the page in the place of the first one's worker. It gets its own cluster, since it takes the same events. */
async function runOnEvents(t: TestContext, code: string): Promise<{ own: Cluster; sample: Sample }> {
  const own = await startCluster()
  const [producing] = samplesOf('events-as-jobs')[0].split('orders.work(')
  const sample = runSample(t, own, producing + code)
  t.after(() => own.stop())
  return { own, sample }
}

test('events-as-jobs.md: each queue gets the events of its filter, and a replay runs them again in one', async t => {
  const [, teams, replay] = samplesOf('events-as-jobs')
  const quiet = teams!.replace(/^audit\.work.*\n/m, '')
  const invoiced = 'while ((await invoices.counts()).completed === 0);\n'
  const { own } = await runOnEvents(t, quiet + invoiced + replay)
  await until('both have run', async () => {
    await using dmq = connect({ urls: own.urls })
    return (
      (
        await dmq
          .queue('invoices')
          .counts()
          .catch(() => null)
      )?.completed === 2
    )
  })
  assert.deepEqual((await own.jobs('audit')).map(job => job.key).sort(), ['paid', 'placed', 'shipped'])
})
