import assert from 'node:assert/strict'
import fs, { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import '../volatile-disk.ts'
import { nodeAsyncDisk as disk } from '../../../src/shared/io/node-async-disk.ts'

function newFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-volatile-'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}

/** Lets the real disk open files a turn later, as a busy pool of threads does. */
function delayOpening(t: TestContext): void {
  const { open } = fs.promises
  t.mock.method(fs.promises, 'open', (...args: Parameters<typeof open>) =>
    nextTurn().then(() => open(...args)),
  )
}

test('a new name is on the disk only when its folder is synced', async t => {
  const folder = newFolder(t)
  await (await disk.open(join(folder, 'a'), 'create')).close()
  assert.deepEqual(await disk.list(folder), ['a'])
  assert.ok(!readdirSync(folder).includes('a'))
  await disk.syncFolder(folder)
  assert.deepEqual(readdirSync(folder), ['a'])
})

test('a folder is synced while one of its files is created', async t => {
  const folder = newFolder(t)
  delayOpening(t)
  const [file] = await Promise.all([disk.open(join(folder, 'a'), 'create'), disk.syncFolder(folder)])
  await file.close()
  assert.deepEqual(await disk.list(folder), ['a'])
})

test('a folder is synced while a file with a new name is opened', async t => {
  const folder = newFolder(t)
  await (await disk.open(join(folder, 'a'), 'create')).close()
  delayOpening(t)
  const [file] = await Promise.all([disk.open(join(folder, 'a'), 'existing'), disk.syncFolder(folder)])
  await file.close()
})

test('a folder is synced while it is listed', async t => {
  const folder = newFolder(t)
  await (await disk.open(join(folder, 'a'), 'create')).close()
  t.mock.method(fs.promises, 'readdir', () => nextTurn(readdirSync(folder)))
  const [names] = await Promise.all([disk.list(folder), disk.syncFolder(folder)])
  assert.deepEqual(names, ['a'])
})
