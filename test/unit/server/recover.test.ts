import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chownSync, globSync, mkdtempSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { SnapshotStore } from '../../../src/metadata-node/raft-log/snapshot-store.ts'
import { type RecoveryOptions, recover } from '../../../src/server/offline/recover.ts'
import { recoveryText } from '../../../src/server/offline/recovery-text.ts'
import { nodeDisk } from '../../../src/shared/io/node-disk.ts'
import { nodeRandom } from '../../../src/shared/io/node-random.ts'
import { CopyFile } from '../../../src/storage-node/node/copy/copy-file.ts'
import { Machine } from '../shared/metadata/machine.ts'

const folder = mkdtempSync(join(tmpdir(), 'dmq-recover-'))

function withOrders(): Machine {
  return new Machine().withBrokers(1, 2).withTopic('orders', [[1, 2]])
}

/** Saves a copy as a storage node does. Returns its path. */
async function copyOf(clusterId: string, recoveryEpoch = 0, { image } = withOrders()): Promise<string> {
  const at = join(folder, `${clusterId}-${recoveryEpoch}-${image.stateHash}`)
  nodeDisk.makeFolder(at)
  const file = new CopyFile(nodeDisk, at, async () => {})
  const { version, stateHash } = image
  await file.save({ clusterId, recoveryEpoch, version, stateHash }, image)
  return file.path
}

/** Recovers a node from a copy, or from the data that it already has. */
function recovered(name: string, copy: string, options: Partial<RecoveryOptions> = {}) {
  const place = { folder: join(folder, name), logStore: 'segments' }
  const all = { copies: [copy], withoutCopies: false, nodeId: 1, dryRun: false, ...options }
  return recover(nodeDisk, nodeRandom, place, all)
}

test('an empty folder becomes a cluster of one, and a second recovery needs no copy', async () => {
  const copy = await copyOf('ours')
  const dry = await recovered('node', copy, { dryRun: true })
  assert.deepEqual([dry.clusterId, dry.done, nodeDisk.exists(join(folder, 'node'))], ['ours', false, false])
  const first = await recovered('node', copy)
  assert.deepEqual([first.clusterId, first.copy?.path, first.done], ['ours', copy, true])
  const again = await recovered('node', copy)
  assert.deepEqual([again.copy, again.voters, again.done], [null, [1], true])
  assert.ok(again.recoveryEpoch > first.recoveryEpoch)
})

test('the copy of another cluster changes nothing', async () => {
  await recovered('one', await copyOf('ours'))
  await assert.rejects(
    recovered('one', await copyOf('theirs', 2 ** 32)),
    /theirs-4294967296-\w+\/metadata-copy: is of cluster theirs, and this node of ours/,
  )
})

test('a recovery that was cut off between snapshot and log can be done again', async t => {
  const copy = await copyOf('ours')
  const { write } = SnapshotStore.prototype
  const cutOff = t.mock.method(
    SnapshotStore.prototype,
    'write',
    async function (this: SnapshotStore, ...args: Parameters<typeof write>) {
      await write.apply(this, args)
      throw new Error('killed')
    },
  )
  await assert.rejects(recovered('cut', copy), /killed/)
  cutOff.mock.restore()
  assert.equal((await recovered('cut', copy)).done, true)
})

/** The log of each test below has the topic `orders`, and ends with entry 4. */
const DIVERGED: readonly [string, Machine, onlyInLog: string[], onlyInCopy: string[]][] = [
  [
    'is newer, and lacks a topic of the log',
    new Machine().withBrokers(1, 2, 3, 4).withTopic('newer', [[1, 2]]),
    ['orders'],
    ['newer'],
  ],
  ['has something else in the place of a committed entry', withOrders().withBrokers(3), [], []],
]

for (const [what, machine, onlyInLog, onlyInCopy] of DIVERGED)
  test(`a copy that ${what} does not replace the log: the operator chooses`, async () => {
    const name = `diverged-${machine.index}`
    const { recoveryEpoch } = await recovered(name, await copyOf('ours'))
    const copy = await copyOf('ours', recoveryEpoch, machine)

    const dry = await recovered(name, copy, { dryRun: true })
    assert.deepEqual([dry.lastEntry.index, dry.diverged], [4, { path: copy, onlyInLog, onlyInCopy }])
    assert.match(
      recoveryText(dry),
      /nothing has been changed.* have diverged.*--without-copies.*--node-id 1$/s,
    )
    await assert.rejects(recovered(name, copy), /nothing has been changed.* have diverged/)
    assert.equal((await recovered(name, copy, { dryRun: true })).recoveryEpoch, recoveryEpoch)

    const keptLog = await recovered(name, copy, { copies: [], withoutCopies: true })
    const keptCopy = await recovered(`${name}-moved`, copy)
    assert.deepEqual([keptLog.copy, keptCopy.copy?.path], [null, copy])
  })

test('a copy that has all topics of the log, and more, replaces it', async () => {
  const { recoveryEpoch } = await recovered('behind', await copyOf('ours'))
  const copy = await copyOf(
    'ours',
    recoveryEpoch,
    withOrders()
      .withBrokers(3, 4)
      .withTopic('newer', [[1]]),
  )
  const { done, diverged, copy: used } = await recovered('behind', copy)
  assert.deepEqual([done, diverged, used?.path], [true, null, copy])
})

test('root recovers the data of another user: that user owns all files', {
  skip: process.getuid?.() !== 0 && 'only root can give files away',
}, async () => {
  const place = join(folder, 'of-another-user')
  nodeDisk.makeFolder(place)
  chownSync(place, 1234, 1234)
  const dmq = join(import.meta.dirname, '../../../bin/dmq.mjs')
  const from = ['--node-id', '1', '--copy', await copyOf('ours')]
  execFileSync(process.execPath, [dmq, 'recover', place, ...from, '--yes'])
  const files = globSync('**', { cwd: place })
  assert.ok(files.includes('identity.json') && files.some(file => file.startsWith('raft/')), files.join())
  for (const file of files) assert.equal(statSync(join(place, file)).uid, 1234, file)
})
