import assert from 'node:assert/strict'
import { type ChildProcessByStdio, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable, Writable } from 'node:stream'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { FatalError } from 'dmq-wire/base/errors'
import { LockFile } from '../../../../src/shared/io/lock-file.ts'
import { nodeDisk } from '../../../../src/shared/io/node-disk.ts'
import { nameOfProcess } from '../../../../src/shared/io/running-process.ts'

type Child = ChildProcessByStdio<Writable, Readable, null>

const root = fs.mkdtempSync(join(tmpdir(), 'dmq-lock-'))
const children: Child[] = []
after(() => {
  for (const child of children) child.kill('SIGKILL')
  fs.rmSync(root, { recursive: true })
})
let folders = 0
const newFolder = (): string => join(root, `${++folders}`)
const lockIn = (folder: string): string => join(folder, 'lock')

/** Starts a real process on the folder. Resolves with its output: `held`, or the reason why it did not get the lock. */
async function start(
  folder: string,
  inside: readonly string[] = [],
): Promise<{ child: Child; output: string }> {
  const script = fileURLToPath(new URL('lock-holder.ts', import.meta.url))
  const [program, ...args] = [...inside, process.execPath, script, folder]
  const child = spawn(program!, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  children.push(child)
  const [chunk] = await once(child.stdout, 'data')
  return { child, output: String(chunk).trim() }
}

async function end(child: Child, how: 'release' | 'kill'): Promise<void> {
  if (child.exitCode !== null) return
  const ended = once(child, 'exit')
  if (how === 'release') child.stdin.end()
  else child.kill('SIGKILL')
  await ended
}

function assertFree(folder: string): void {
  LockFile.acquire(nodeDisk, folder).release()
  assert.deepEqual(fs.readdirSync(folder), ['lock.held'], 'nothing else is left behind')
}

test('a second process is refused while the first one lives, and told its pid', async () => {
  const folder = newFolder()
  const { child, output } = await start(folder)
  assert.equal(output, 'held')
  const refused = (error: Error): boolean => {
    assert.ok(error instanceof FatalError)
    assert.match(
      error.message,
      new RegExp(`${lockIn(folder)}: .* process ${child.pid} on host \\S+\\. Stop that process`),
    )
    return true
  }
  assert.throws(() => LockFile.acquire(nodeDisk, folder), refused)
  assert.throws(() => LockFile.acquire(nodeDisk, folder), refused, 'the lock is still there')
  await end(child, 'release')
  assertFree(folder)
})

test('the lock of a process that was killed is taken over', async () => {
  const folder = newFolder()
  const { child } = await start(folder)
  await end(child, 'kill')
  assert.ok(fs.existsSync(lockIn(folder)))
  assertFree(folder)
})

/** Returns a folder whose file `lock` has this content, and which nobody holds. */
function leftBy(holder: object): string {
  const folder = newFolder()
  fs.mkdirSync(folder)
  fs.writeFileSync(lockIn(folder), JSON.stringify(holder))
  return folder
}

test('a holder that took the lock of the system has ended if that is free, whoever has its pid', () => {
  const living = nameOfProcess(process.ppid)
  assertFree(leftBy({ ...living, startedAt: '1' }))
  // As macOS and Windows write it.
  assertFree(leftBy({ ...living, bootId: 'unknown', startedAt: 'unknown' }))
})

test('a holder that certainly runs keeps its folder, although somebody has deleted the file with the lock', t => {
  if (process.platform !== 'linux') return t.skip('only Linux tells when a process started')
  assert.throws(
    () => LockFile.acquire(nodeDisk, leftBy(nameOfProcess(process.ppid))),
    new RegExp(`in use by process ${process.ppid} on`),
  )
})

test('a holder has ended if the boot or the start time differs, also if another user has its pid', t => {
  if (process.platform !== 'linux') return t.skip('only Linux tells when a process started')
  const holder = nameOfProcess(process.ppid)
  const earlier = [{ startedAt: `${Number(holder.startedAt) - 1}` }, { bootId: 'an earlier boot' }]
  for (const change of earlier) assertFree(leftBy({ ...holder, ...change }))

  t.mock.method(process, 'kill', () => {
    throw Object.assign(new Error('kill EPERM'), { code: 'EPERM' })
  })
  for (const change of earlier) assertFree(leftBy({ ...holder, ...change }))
  assert.throws(() => LockFile.acquire(nodeDisk, leftBy(holder)), /in use by process \d+ on/)
})

test('a lock file of garbage is taken over', () => {
  for (const garbage of [
    '',
    'garbage',
    '{"pid":',
    'null',
    '{}',
    '[]',
    '7',
    '{"pid":0}',
    '{"pid":-1}',
    '{"pid":"x"}',
    '\0',
  ]) {
    const folder = newFolder()
    fs.mkdirSync(folder)
    fs.writeFileSync(lockIn(folder), garbage)
    assertFree(folder)
  }
})

test('of several processes that start at once one gets it', async () => {
  const folder = newFolder()
  fs.mkdirSync(folder)
  fs.writeFileSync(lockIn(folder), JSON.stringify({ pid: 2 ** 22 + 1, bootId: 'x', startedAt: '1' }))
  const started = await Promise.all(Array.from({ length: 4 }, () => start(folder)))
  const held = started.filter(({ output }) => output === 'held')
  assert.equal(held.length, 1, started.map(({ output }) => output).join('\n'))
  assert.equal(JSON.parse(fs.readFileSync(lockIn(folder), 'utf8')).pid, held[0]!.child.pid)
  for (const { child } of started) await end(child, 'release')
  assertFree(folder)
})

test('a process in another container is refused, and told where the first one is', async t => {
  // Each container numbers its processes from 1, and cannot see those of the other.
  const container = (name: string): string[] => [
    ...['unshare', '--pid', '--uts', '--fork', '--kill-child', '--mount-proc'],
    ...['sh', '-c', `hostname ${name} && exec "$@"`, 'sh'],
  ]
  if (spawnSync('unshare', ['--pid', '--uts', '--fork', 'true']).status !== 0)
    return t.skip('only root on Linux can make containers')
  const folder = newFolder()
  const first = await start(folder, container('pod-1'))
  assert.equal(first.output, 'held')
  const second = await start(folder, container('pod-2'))
  assert.match(second.output, /in use by process 1 on host pod-1/)
  await end(first.child, 'release')
  assertFree(folder)
})
