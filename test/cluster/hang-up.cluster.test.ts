import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { HEAP_FLAGS } from '../../src/server/heap-flags.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { CLUSTER_KEY, main } from '../harness/program.ts'
import { until } from '../harness/until.ts'

const OLD = 'the-key-of-before-0123456789'
const NEW = 'the-key-from-now-on-0123456789'

test('SIGHUP to a node without a terminal ends nothing: it reads its keys anew', async () => {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 0 })
  const [node] = cluster.metadata
  const file = join(cluster.home, 'cluster.key')
  writeFileSync(file, `${OLD}\n`)
  const { CLUSTER_KEY: _, DMQ_SUPERVISED: __, ...env } = process.env
  const args = ['metadata', '--node-id', '1', '--services', join(cluster.home, 'services.json')]
  const folder = ['--data-dir', node!.folder, '--cluster-key-file', file, '--log-format', 'json']
  const child = spawn(process.execPath, [main, ...args, ...folder], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  try {
    const isReady = async () => (await ask('GET', `${node!.url}/health/ready`)).status === 200
    const ended = once(child, 'exit').then(() => assert.fail('the node ended'))
    const lines = createInterface(child.stdout)
    const reloaded = async (): Promise<any> => {
      for await (const line of lines) if (line.includes('key.reloaded')) return JSON.parse(line)
    }
    await Promise.race([ended, until('it is ready', isReady)])
    writeFileSync(file, `${NEW}\n${OLD}\n`)
    child.kill('SIGHUP')
    const { msg } = await Promise.race([ended, reloaded()])
    assert.match(msg, /read again.*: 2 cluster keys$/)
    assert.ok(await isReady())
  } finally {
    child.kill('SIGKILL')
  }
})

/** Waits until the process has left the hands of Node, and catches SIGHUP. `argument`: it stands in its command line by then. */
async function catchesHangUp(pid: number, argument: string): Promise<void> {
  await until('it catches SIGHUP', async () => {
    if (!readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(argument)) return false
    const [, caught] = /^SigCgt:\s*(\w+)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))!
    return (BigInt(`0x${caught}`) & 1n) === 1n
  })
}

const onLinux = { skip: process.platform !== 'linux' && 'needs /proc' }

test('SIGHUP ends no node that starts without a terminal', onLinux, async () => {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 0 })
  const [node] = cluster.metadata
  const { DMQ_SUPERVISED: _, ...env } = process.env
  // The start stands still until somebody writes into this pipe.
  const pipe = join(cluster.home, 'services.pipe')
  execFileSync('mkfifo', [pipe])
  const args = ['metadata', '--node-id', '1', '--services', pipe, '--data-dir', node!.folder]
  const child = spawn(process.execPath, [main, ...args], {
    env: { ...env, CLUSTER_KEY },
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  try {
    const ended = once(child, 'exit').then(how => assert.fail(`the node ended: ${how}`))
    // The node begins anew with these flags, in the same process.
    await Promise.race([ended, catchesHangUp(child.pid!, HEAP_FLAGS[0]!)])
    child.kill('SIGHUP')
    await Promise.race([ended, writeFile(pipe, readFileSync(join(cluster.home, 'services.json')))])
    const isReady = async () => (await ask('GET', `${node!.url}/health/ready`)).status === 200
    await Promise.race([ended, until('it is ready', isReady)])
  } finally {
    child.kill('SIGKILL')
  }
})

test('SIGHUP ends no command that runs without a terminal', onLinux, async () => {
  const nobody = ['-b', 'localhost:1', '--timeout', '600000']
  const child = spawn(process.execPath, [main, 'topic', 'list', ...nobody], { stdio: 'ignore' })
  try {
    const ended = once(child, 'exit')
    await catchesHangUp(child.pid!, 'topic')
    // SIGHUP arrives first, also if both wait.
    child.kill('SIGHUP')
    child.kill('SIGTERM')
    assert.deepEqual(await ended, [null, 'SIGTERM'])
  } finally {
    child.kill('SIGKILL')
  }
})

test('a node whose supervisor ends while it starts ends as well', async () => {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 0 })
  const services = ['--services', join(cluster.home, 'services.json')]
  const args = [main, 'metadata', '--node-id', '1', ...services, '--data-dir', cluster.metadata[0]!.folder]
  const child = spawn(process.execPath, [...HEAP_FLAGS, ...args], {
    env: { ...process.env, CLUSTER_KEY, DMQ_SUPERVISED: '1' },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const ended = once(child, 'exit')
  child.disconnect()
  assert.deepEqual(await ended, [0, null])
})
