// examples/nextjs beside a real Redis, with and without the setting that keeps BullMQ out of its bundle.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { listens } from '../harness/apache-kafka/kafka.ts'
import { installLibraries } from '../harness/built-libraries.ts'
import { ask } from '../harness/http.ts'
import { freePorts } from '../harness/ports.ts'
import { root } from '../harness/program.ts'
import { peerClient } from '../harness/queue-peers.ts'
import { type Redis, startRedis } from '../harness/redis.ts'
import { ForeignServer } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'
import { PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const NEXT = 'node_modules/next/dist/bin/next'
const HOST = '127.0.0.1'
const folder = mkdtempSync(join(tmpdir(), 'dmq-nextjs-'))
const project = join(folder, 'app')
const options = { cwd: project, env: { ...process.env, NEXT_TELEMETRY_DISABLED: '1' } }
const run = (program: string, ...args: string[]) => promisify(execFile)(program, args, options)
let scene: Scene
let redis: Redis

before(async () => {
  cpSync(join(root, 'examples/nextjs'), project, {
    recursive: true,
    filter: path => !/node_modules|\.next$/.test(path.slice(root.length)),
  })
  const {
    'dmq-bullmq': _,
    'dmq-queue': __,
    ...others
  } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8')).dependencies
  writeFileSync(
    join(project, 'package.json'),
    JSON.stringify({ type: 'module', dependencies: { ...others, ioredis: '6.2.0' } }),
  )
  await run('npm', 'install', '--ignore-scripts', '--no-audit', '--prefer-offline')
  await installLibraries(project)
  ;[scene, redis] = await Promise.all([Scene.start(), startRedis(folder, { syncs: false })])
})
after(async () => {
  await scene?.[Symbol.asyncDispose]()
  await redis?.server.end('SIGKILL')
  rmSync(folder, { recursive: true })
})

/** Builds and starts the application, and signs up. Resolves with where the job is, and with the lines of `register`. */
async function signUp(
  NODE_OPTIONS: string,
  isStandalone = false,
): Promise<{ dmq: number; redis: number; lines: string[] }> {
  await run(process.execPath, NEXT, 'build')
  // As in an image, it lies where no other packages are above it.
  const cwd = isStandalone ? join(folder, 'image') : project
  if (isStandalone)
    cpSync(join(project, '.next/standalone'), cwd, { recursive: true, verbatimSymlinks: true })
  const [port] = (await freePorts(1)) as [number]
  const REDIS_URL = `redis://${redis.connection.host}:${redis.connection.port}`
  const env = {
    ...options.env,
    NODE_OPTIONS,
    REDIS_URL,
    DMQ_ALLOW_REDIS: 'true',
    HOSTNAME: HOST,
    PORT: `${port}`,
    DMQ_URL: scene.cluster.restUrl,
  }
  const command = [process.execPath, ...(isStandalone ? ['server.js'] : [NEXT, 'start', '--hostname', HOST])]
  const server = new ForeignServer('Next.js', { host: HOST, port }, command, { cwd, env })
  try {
    await until('Next.js listens', () => listens(port))
    const { status } = await ask('POST', `${server.url}/api/signups`, { email: 'ada@example.com' })
    assert.equal(status, 202, server.output)
  } finally {
    await server.end('SIGKILL')
  }
  const backend = dmqBackend({ urls: scene.cluster.urls, timeoutMs: PATIENTLY.withinMs })
  return {
    dmq: await takeJobs(new Application(peerClient('bullmq'), backend)),
    redis: await takeJobs(new Application(peerClient('bullmq'), undefined, { connection: redis.connection })),
    lines: server.output.split('\n').filter(line => line.includes('dmq-bullmq')),
  }
}

async function takeJobs(application: Application): Promise<number> {
  const queue = application.queue('emails')
  const count = await queue.getWaitingCount()
  await queue.drain()
  await application.close()
  return count
}

const FLAG = '--import dmq-bullmq/register'
const IN_DMQ = { dmq: 1, redis: 0, lines: [] }

async function assertWarns(NODE_OPTIONS: string): Promise<void> {
  const { lines, ...jobs } = await signUp(NODE_OPTIONS)
  assert.deepEqual(jobs, { dmq: 0, redis: 1 })
  assert.match(lines.join('\n'), /^[^\n]* ARE ON REDIS, .*serverExternalPackages: \['bullmq'\][^\n]*$/)
}

test('Next.js: the standalone output has the libraries, and its job is in DMQ', async () => {
  const config = join(project, 'next.config.mjs')
  const usual = readFileSync(config, 'utf8')
  writeFileSync(config, usual.replace('export default {', "export default { output: 'standalone',"))
  assert.deepEqual(await signUp(FLAG, true), IN_DMQ)
  writeFileSync(config, usual)
})

test('Next.js: with serverExternalPackages the job is in DMQ, and without it the program is told', async () => {
  assert.deepEqual(await signUp(FLAG), IN_DMQ)
  rmSync(join(project, 'next.config.mjs'))
  await assertWarns(FLAG)
})

test('Next.js: the same holds for an import in instrumentation.js', async () => {
  writeFileSync(
    join(project, 'instrumentation.js'),
    "export async function register() { if (process.env.NEXT_RUNTIME === 'nodejs') await import('dmq-bullmq/register') }",
  )
  rmSync(join(project, 'next.config.mjs'), { force: true })
  await assertWarns('')
  cpSync(join(root, 'examples/nextjs/next.config.mjs'), join(project, 'next.config.mjs'))
  assert.deepEqual(await signUp(''), IN_DMQ)
})
