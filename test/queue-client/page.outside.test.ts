import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { JQ, unlessInstalled } from '../harness/installed.ts'
import { endWithUs } from '../harness/server-process.ts'
import { within } from '../harness/until.ts'

import { PATIENTLY } from './scene.ts'

const page = ['queues', 'http-workers']
  .map(name => readFileSync(join(import.meta.dirname, `../../docs/using/${name}.md`), 'utf8'))
  .join('')
const folder = mkdtempSync(join(tmpdir(), 'dmq-page-'))

let cluster: Cluster
before(async () => {
  cluster = await startCluster({
    queues: { emails: { attempts: 2, backoff: 'off', lockMs: 3_600_000 } },
  })
})
after(async () => {
  rmSync(folder, { recursive: true })
  await cluster?.stop()
})

/** Returns the example that has this text, with the addresses of the test's cluster. */
function example(text: string): string {
  return Array.from(page.matchAll(/```\w+\n(.*?)```/gs), match => match[1]!)
    .find(code => code.includes(text))!
    .replace('http://localhost:9091', cluster.restUrl)
    .replace('http://localhost:8081', cluster.urls[0]!)
    .replace('dmq-queue', import.meta.resolve('../../packages/dmq-queue/src/index.ts'))
}

const reasons = async () => (await cluster.deadLetters('emails')).map(({ reason }) => reason)

test('the first worker of the page runs its jobs, and its process ends by itself after SIGTERM', async () => {
  const file = join(folder, 'emails.mjs')
  writeFileSync(file, `${example('emails.work(')}\nprocess.send('sent')`)
  const child = spawn(process.execPath, [file], { stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
  endWithUs(child)
  const ended = once(child, 'exit')
  await within('the jobs are sent', Promise.race([once(child, 'message'), ended]))
  await cluster.drained('emails', PATIENTLY)
  assert.deepEqual(await reasons(), ['no address'])

  child.kill('SIGTERM')
  assert.deepEqual(await within('the worker ends', ended), [0, null])
})

test(
  'the worker in ten lines of shell accepts one job, and releases another until it is dead',
  unlessInstalled(JQ),
  async t => {
    await cluster.reset({ keepTopics: true })
    const worker = example('while :; do')
    assert.equal(worker.trim().split('\n').length, 10)
    writeFileSync(join(folder, 'send-mail'), '#!/bin/sh\ngrep @ >> sent\n', { mode: 0o755 })
    const env = { PATH: process.env.PATH }
    await promisify(execFile)('sh', ['-c', example('application/x-ndjson')], { env })
    await cluster.produce('emails', { value: '{"to":"nobody"}' })

    // In a group of its own, so that its curl ends with it.
    const child = spawn('sh', ['-c', worker], { cwd: folder, env, stdio: 'ignore', detached: true })
    t.after(() => process.kill(-child.pid!, 'SIGKILL'))
    await cluster.drained('emails', PATIENTLY)
    assert.equal(readFileSync(join(folder, 'sent'), 'utf8'), '{"to":"ada@example.com"}\n')
    assert.deepEqual(await reasons(), ['send-mail failed'])
  },
)
