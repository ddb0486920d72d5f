// The bounds and refusals of dmq-bullmq that show without a cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Claims } from '../../packages/dmq-bullmq/src/claims.ts'
import type { Link } from '../../packages/dmq-bullmq/src/link.ts'
import { LookupBatch } from '../../packages/dmq-bullmq/src/lookup-batch.ts'
import { isMissingJob } from '../../packages/dmq-bullmq/src/refusals.ts'
import { optionsIn } from '../../packages/dmq-bullmq/src/register/environment.ts'
import { preloadInSandboxes, type Sandbox } from '../../packages/dmq-bullmq/src/register/sandboxes.ts'
import { reports } from '../../packages/dmq-bullmq/src/reports.ts'
import { SharedQueue } from '../../packages/dmq-bullmq/src/shared-queue.ts'
import { QueueError } from '../../packages/dmq-queue/src/errors.ts'
import type { Nodes } from '../../packages/dmq-queue/src/nodes.ts'

const URL = 'http://127.0.0.1:9091'

/** `heard`: the codes of the errors that the worker emits. */
function reportsWith(tryChange: Link['tryChange']) {
  const heard: string[] = []
  const claims = { own: () => undefined } as unknown as Claims
  const { updateProgress } = reports({ tryChange } as Link, claims, error => {
    heard.push((error as QueueError).code)
  })
  return { updateProgress, heard }
}

test('register refuses an address with a login, and does not repeat the password', () => {
  assert.throws(
    () => optionsIn({ DMQ_URL: 'http://app:secret@127.0.0.1:9091' }),
    ({ message }: Error) => /DMQ_URL has a login in it/.test(message) && !message.includes('secret'),
  )
})

test('register refuses at its start a setting with which no queue could be created', () => {
  const optionsWith = (settings: object) =>
    optionsIn({ DMQ_URL: URL, DMQ_NEW_QUEUES: JSON.stringify(settings) })
  assert.throws(
    () => optionsWith({ replicationFactor: 0 }),
    /replicationFactor is 0; expected .* from 1 to 30/,
  )
  assert.throws(() => optionsWith({ historyMax: 10_000_001 }), /historyMax is 10000001; expected/)
  assert.throws(() => optionsWith({ historyMs: 1e15 }), /historyMs is 1000000000000000; expected/)
  const most = { replicationFactor: 30, historyMax: 10_000_000, historyMs: 0 }
  assert.partialDeepStrictEqual(optionsWith(most).newQueues, most)
})

test("a sandbox with an environment of its own gets the address and no login, and the program's flags stay", async t => {
  const { env, execArgv } = process
  process.env = { DMQ_URL: URL, DMQ_USER: 'app', DMQ_PASSWORD: 'secret', DMQ_TOKEN: 'token' }
  t.after(() => Object.assign(process, { env, execArgv }))
  const sandbox: Sandbox = { opts: { workerForkOptions: { env: { OWN: '1' } } }, async init() {} }
  preloadInSandboxes(sandbox)
  await sandbox.init()
  assert.deepEqual(sandbox.opts.workerForkOptions!.env, { DMQ_URL: URL, OWN: '1' })
  assert.equal(process.execArgv, execArgv)
})

test('look-ups are split into requests that the cluster takes, and one that is answered in part goes on', async () => {
  const asked: string[] = []
  const batch = new LookupBatch(3, async names => {
    asked.push(names.join(''))
    return names.slice(0, 2).map(name => name.toUpperCase())
  })
  assert.deepEqual(await Promise.all([...'abcde'].map(name => batch.get(name))), [...'ABCDE'])
  assert.deepEqual(asked, ['abc', 'cde', 'e'])
})

test('in an outage, requests that have waited long for their turn fail without another wait', async t => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const queue = new SharedQueue({ timeoutMs: 30_000 } as Nodes, 'away', 0, {})
  const timedOut = Promise.withResolvers<never>()
  const request = t.mock.fn(() => timedOut.promise)
  const all = Promise.allSettled(Array.from({ length: 100 }, () => queue.inTurn(request)))
  now = 30_000
  timedOut.reject(new QueueError('UNREACHABLE', 'no node has responded'))
  assert.ok((await all).every(one => one.status === 'rejected' && one.reason.code === 'UNREACHABLE'))
  assert.equal(request.mock.callCount(), 32)
  assert.equal(await queue.inTurn(async () => 'back'), 'back')
})

test('progress of a job that is gone fails, unless it has waited through an outage', async t => {
  let now = 0
  let waitMs = 0
  t.mock.method(performance, 'now', () => now)
  const { updateProgress, heard } = reportsWith(async () => {
    now += waitMs
    return { error: { code: 'UNKNOWN_JOB', message: 'it is gone' } }
  })
  await assert.rejects(updateProgress('1', 50), isMissingJob)
  waitMs = 60_000
  await updateProgress('1', 50)
  assert.deepEqual(heard, ['UNKNOWN_JOB'])
})

test('a worker hears of lost reports once in ten seconds', async t => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const { updateProgress, heard } = reportsWith(() =>
    Promise.reject(new QueueError('OVERLOADED', 'too much waits')),
  )
  for (now of [0, 1, 9_999, 10_000]) await updateProgress('1', 50)
  assert.deepEqual(heard, ['OVERLOADED', 'OVERLOADED'])
})
