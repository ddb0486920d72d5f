import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { recoverRecords } from '../../../src/server/storage/storage-records.ts'
import { nodeAsyncDisk } from '../../../src/shared/io/node-async-disk.ts'
import { nodeClock } from '../../../src/shared/io/node-clock.ts'
import { batchOf } from '../storage-node/records/batches.ts'
import { durable } from '../storage-node/records/store.ts'

test('damage is told while the journal still shows it: the process may end before anybody else hears of it', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-damage-'))
  const journal = join(folder, 'journal')
  const parts = (): string[] => readdirSync(journal).filter(name => name.endsWith('.journal'))
  const seen: [string[], readonly object[] | null][] = []
  const open = () =>
    recoverRecords(folder, {
      disk: nodeAsyncDisk,
      clock: nodeClock,
      expiryClock: nodeClock,
      log: () => {},
      lost: logs => void seen.push([parts(), logs]),
      fatal: error => assert.fail(String(error)),
    })
  const killed = await open()
  const log = killed.create('topic', 0)
  log.beginEpoch(1)
  log.append(batchOf({ payload: 'x'.repeat(2_000) }), 1)
  await durable(log)

  // The journal now looks as after a kill of the process. Then the disk damages it.
  const path = join(journal, parts()[0]!)
  const bytes = readFileSync(path)
  // A single x could be a byte of a checksum, whose salt is random.
  const end = bytes.lastIndexOf('x'.repeat(16))
  bytes.fill('y', end - 1_000, end)
  writeFileSync(path, bytes)
  await (await open()).close()
  const [[left, logs] = []] = seen
  assert.equal(left?.length, 1)
  assert.deepEqual(logs, [{ topicId: 'topic', partition: 0 }])
  await killed.close()
  rmSync(folder, { recursive: true })
})
