import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { prepareFolder } from '../../../src/server/up/cluster-folder.ts'
import { LockFile } from '../../../src/shared/io/lock-file.ts'
import { nodeDisk } from '../../../src/shared/io/node-disk.ts'
import { parseServices } from '../../../src/shared/io/services.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-up-'))
after(() => rmSync(home, { recursive: true }))

const SERVICES = parseServices(
  { metadataServices: [{ id: 1, host: 'localhost', port: 9091 }], storageServices: [] },
  'test',
)
const FRESH = { also: [] }

/** Returns the folder of an earlier run, with these files. */
function folderWith(...files: string[]): string {
  const folder = mkdtempSync(join(home, 'folder-'))
  prepareFolder(folder, SERVICES, null)
  for (const file of ['metadata-1/identity.json', 'metadata-1/raft/1.log', ...files]) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), 'content')
  }
  return folder
}

test('up --fresh: deletes the data of nodes, and nothing else', () => {
  const foreign = ['notes', 'kafka/a.jar', 'storage-7/records/photo', 'metadata-1/notes']
  const folder = folderWith(...foreign, 'storage-101/identity.json', 'storage-101/records/checkpoint')
  prepareFolder(folder, SERVICES, FRESH)
  assert.deepEqual(
    foreign.filter(file => existsSync(join(folder, file))),
    foreign,
  )
  const own = ['metadata-1/identity.json', 'metadata-1/raft', 'storage-101']
  assert.deepEqual(
    own.filter(file => existsSync(join(folder, file))),
    [],
  )
})

test('up: changes nothing while a node runs on the folder, with --fresh or without', () => {
  const folder = folderWith('storage-101/identity.json')
  const lock = LockFile.acquire(nodeDisk, join(folder, 'storage-101'))
  for (const fresh of [FRESH, null])
    assert.throws(() => prepareFolder(folder, SERVICES, fresh), /is in use by process/)
  assert.ok(existsSync(join(folder, 'metadata-1/raft/1.log')))
  lock.release()
})

test("up: does not replace somebody else's services.json", () => {
  const folder = mkdtempSync(join(home, 'folder-'))
  const theirs = JSON.stringify({
    metadataServices: [{ id: 1, host: 'db-1', port: 9091 }],
    storageServices: [],
  })
  writeFileSync(join(folder, 'services.json'), theirs)
  assert.throws(() => prepareFolder(folder, SERVICES, FRESH), /services.json was not written by dmq up/)
  assert.equal(readFileSync(join(folder, 'services.json'), 'utf8'), theirs)
})
