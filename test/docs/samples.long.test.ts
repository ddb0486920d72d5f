// Runs the sample with which each page on jobs begins, as it stands. All share one cluster, since each has a queue of its own.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { freePortsInRow } from '../../harness/ports.ts'
import { endWithUs } from '../../harness/server-process.ts'
import { until, within } from '../../harness/until.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'

let cluster: Cluster
before(async () => {
  cluster = await startCluster()
})
after(() => cluster?.stop())

/** Returns the first sample of a page, with the addresses of the cluster and of the library. */
function sampleOf(page: string): string {
  const text = readFileSync(join(import.meta.dirname, `../../docs/using/${page}.md`), 'utf8')
  const sample = /```js\n(.*?)```/s.exec(text.split('\n## ')[0]!)
  assert.ok(sample, `${page}.md has no sample before its first section`)
  return sample[1]!
    .replace('http://localhost:9091', cluster.restUrl)
    .replace('dmq-queue', import.meta.resolve('../../src/clients/queue-library/index.ts'))
}

type Sample = { readonly child: ChildProcess; prints(...lines: string[]): Promise<void> }

function run(t: TestContext, page: string, env: NodeJS.ProcessEnv = {}): Sample {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', sampleOf(page)], {
    env: { NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE, ...env },
  })
  endWithUs(child)
  t.after(() => child.kill('SIGKILL'))
  let printed = ''
  let errors = ''
  child.stdout.on('data', chunk => (printed += chunk))
  child.stderr.on('data', chunk => (errors += chunk))
  return {
    child,
    async prints(...lines) {
      await until(
        () => `${page}.md prints ${lines.length} lines: ${printed}${errors}`,
        async () => printed.split('\n').length > lines.length,
      )
      assert.deepEqual(printed.trimEnd().split('\n'), lines, errors)
    },
  }
}

async function assertExitsOnSigterm({ child }: Sample): Promise<void> {
  const ended = once(child, 'exit')
  child.kill('SIGTERM')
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
  'managing-jobs': ['available', '0'],
}

for (const [page, lines] of Object.entries(PRINTS))
  test(`${page}.md: the sample prints what the page says`, t => run(t, page).prints(...lines))

test('graceful-shutdown.md: after SIGTERM the sample finishes its job, and exits', async t => {
  const sample = run(t, 'graceful-shutdown')
  await sample.prints('encoding holiday.mp4')
  await assertExitsOnSigterm(sample)
  await sample.prints('encoding holiday.mp4', 'finished holiday.mp4')
  assert.deepEqual(await cluster.jobs('videos'), [])
})

test('going-to-production.md: the sample runs its job, is ready, and exits after SIGTERM', async t => {
  const [port] = await freePortsInRow(1)
  const sample = run(t, 'going-to-production', { PORT: `${port}` })
  await sample.prints('invoice for order 17')
  assert.equal((await fetch(`http://localhost:${port}`)).status, 200)
  await assertExitsOnSigterm(sample)
})
