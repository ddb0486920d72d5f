import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { retryIfBusy, retryIfBusySync } from '../../../../src/shared/io/busy-files.ts'
import { nodeAsyncDisk } from '../../../../src/shared/io/node-async-disk.ts'
import { nodeDisk, removeFile, removeTree, renameEntry } from '../../../../src/shared/io/node-disk.ts'
import { projectFiles } from '../../../harness/files.ts'
import { root } from '../../../harness/program.ts'

function pretend(t: TestContext, platform: NodeJS.Platform): void {
  const real = Object.getOwnPropertyDescriptor(process, 'platform')!
  Object.defineProperty(process, 'platform', { value: platform })
  t.after(() => Object.defineProperty(process, 'platform', real))
}

const errorWith = (code: string): Error => Object.assign(new Error(code), { code })

/** Returns a folder on Windows in which every second call that a scanner can hold up fails, beginning with the first. */
function scannedFolder(t: TestContext): string {
  const folder = fs.mkdtempSync(join(tmpdir(), 'dmq-busy-'))
  pretend(t, 'win32')
  const scan = (module: any, name: string, code: string): void => {
    const real = module[name]
    let calls = 0
    t.mock.method(module, name, (path: unknown, ...others: unknown[]) => {
      if (`${path}`.startsWith(folder) && calls++ % 2 === 0) throw errorWith(code)
      return real(path, ...others)
    })
  }
  for (const [name, code] of Object.entries({ rename: 'EPERM', unlink: 'EACCES', open: 'EBUSY' })) {
    scan(fs, `${name}Sync`, code)
    scan(fs.promises, name, code)
  }
  scan(fs, 'rmSync', 'EPERM')
  scan(fs.promises, 'rmdir', 'EBUSY')
  t.after(() => {
    t.mock.restoreAll()
    fs.rmSync(folder, { recursive: true, force: true })
  })
  return folder
}

test('busy files: the disk of records replaces, opens, renames and deletes although a scanner holds each call up', async t => {
  const folder = scannedFolder(t)
  const [first, second] = [join(folder, 'first'), join(folder, 'second')]
  await nodeAsyncDisk.replaceFile(first, Buffer.from('kept'))
  await nodeAsyncDisk.rename(first, second)
  assert.deepEqual(fs.readdirSync(folder), ['second'])
  const file = await nodeAsyncDisk.open(second, 'existing')
  assert.equal(await file.size(), 4)
  await file.close()
  await nodeAsyncDisk.remove(second)
  await nodeAsyncDisk.removeFolder(folder)
  assert.equal(fs.existsSync(folder), false)
})

test('busy files: so do the disk of the Raft log, and the commands that tidy folders', t => {
  const folder = scannedFolder(t)
  const at = (name: string): string => join(folder, name)
  for (const name of ['a', 'b', 'c']) nodeDisk.replaceFile(at(name), Buffer.from('kept'))
  nodeDisk.rename(at('a'), at('renamed'))
  renameEntry(at('b'), at('moved'))
  assert.deepEqual(nodeDisk.list(folder), ['c', 'moved', 'renamed'])
  nodeDisk.remove(at('renamed'))
  removeFile(at('moved'))
  assert.deepEqual(nodeDisk.list(folder), ['c'])
  removeTree(folder)
  assert.equal(fs.existsSync(folder), false)
})

for (const [platform, code, seconds] of [
  ['win32', 'EPERM', 10],
  ['win32', 'ENOSPC', 0],
  ['linux', 'EPERM', 0],
] as const)
  test(`busy files: a lasting ${code} on ${platform} is thrown after ${seconds} s`, async t => {
    pretend(t, platform)
    const fail = (): never => {
      throw errorWith(code)
    }
    const waited = { sync: 0, async: 0 }
    assert.throws(() => retryIfBusySync(fail, ms => (waited.sync += ms)), { code })
    await assert.rejects(
      retryIfBusy(fail, ms => (waited.async += ms)),
      { code },
    )
    assert.deepEqual(
      Object.values(waited).map(ms => Math.round(ms / 1_000)),
      [seconds, seconds],
    )
  })

test('busy files: only the two disks rename and delete', () => {
  const changesNames =
    /\b(rename|unlink|rm|rmdir)Sync\b|promises\.(rename|unlink|rm|rmdir)\b|\b(rename|unlink|rm|rmdir)\b.*'node:fs/
  const files = projectFiles('{src,packages/*/src}/**/*.ts').filter(file =>
    changesNames.test(fs.readFileSync(join(root, file), 'utf8')),
  )
  // The last deletes a temporary folder, with the retries that Node has for that.
  assert.deepEqual(files.sort(), [
    'src/shared/io/node-async-disk.ts',
    'src/shared/io/node-disk.ts',
    'src/testing/process-nodes.ts',
  ])
})
