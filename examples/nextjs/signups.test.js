import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { startCluster } from 'dmq/testing'

const NEXT = 'node_modules/next/dist/bin/next'
process.env.NEXT_TELEMETRY_DISABLED = '1'

/** Starts a program with `register`. `printed` resolves with the match of the next line of its output that has one. */
function start(t, cluster, ...args) {
  const env = { ...process.env, NODE_OPTIONS: '--import dmq-bullmq/register', DMQ_URL: cluster.restUrl }
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  t.after(() => child.kill('SIGKILL') && ended)
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return {
    async printed(pattern) {
      for await (const line of lines) if (pattern.test(line)) return pattern.exec(line)
      assert.fail(`${args.join(' ')} has ended without printing ${pattern}`)
    },
  }
}

test('a signup at the built application reaches the worker', { timeout: 600_000 }, async t => {
  execFileSync(process.execPath, [NEXT, 'build'], { stdio: ['ignore', 'ignore', 'inherit'] })
  const cluster = await startCluster()
  t.after(() => cluster.stop())
  const worker = start(t, cluster, 'worker.js')
  const server = start(t, cluster, NEXT, 'start', '--hostname', '127.0.0.1', '--port', '0')
  const [url] = await server.printed(/http:\/\/127\.0\.0\.1:\d+/)

  const signUp = body => fetch(`${url}/api/signups`, { method: 'POST', body })
  assert.equal((await signUp('{}')).status, 400)
  assert.equal((await signUp('{"email":"ada@example.com"}')).status, 202)
  await worker.printed(/^welcome sent to ada@example\.com$/)
})
