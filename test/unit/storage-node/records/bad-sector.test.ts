import assert from 'node:assert/strict'
import { dirname } from 'node:path'
import { test } from 'node:test'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import type { Records } from '../../../../src/storage-node/records/records.ts'
import { Chance } from '../../../harness/chance.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { contentOf, durable, openRecords, openRecordsOn } from './store.ts'

const JOURNAL = '/data/journal'
const FIRST_SEED = Number(process.env.SEED ?? 1)
const SECTOR_BYTES = 4_096
const OPTIONS = { folder: '/data', partBytesMin: 128 * 1024, segmentBytes: 16 * 1024 }

type Logs = Map<string, PartitionLog>
type Content = { readonly start: number; readonly batches: readonly Buffer[] }

const keyOf = ({ topicId, partition }: PartitionLog): string => `${topicId}-${partition}`

/** Creates logs, writes to them, cuts them, shortens them at the front and deletes them. Then kills the process. Returns the content of each log. */
async function history(seed: number): Promise<{ disk: MemoryDisk; content: Map<string, Content> }> {
  const chance = new Chance(seed)
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const logs: Logs = new Map()
  const payloads = chance.pick([[50], [50, 2_000], [3_000, 9_000]])
  for (let step = 0; step < 300; step++) await change(records, logs, chance, payloads)
  for (const log of logs.values()) await durable(log)
  const content = new Map<string, Content>()
  for (const [key, log] of logs) content.set(key, { start: log.start, batches: await contentOf(log) })
  return { disk: disk.killed(), content }
}

async function change(
  records: Records,
  logs: Logs,
  chance: Chance,
  payloads: readonly number[],
): Promise<void> {
  if (logs.size < 3 || chance.happens(0.01)) {
    const log = records.create(`topic${chance.between(0, 1e9)}`, 0)
    logs.set(keyOf(log), log)
  }
  const log = chance.pick([...logs.values()])
  const [what, middle] = [chance.fraction(), Math.floor((log.start + log.end) / 2)]
  if (what < 0.01) await records.truncate(log, middle)
  else if (what < 0.02) await records.deleteBefore(log, middle)
  else if (what < 0.025 && logs.delete(keyOf(log))) await records.delete(log)
  else {
    log.beginEpoch(1)
    log.append(batchOf({ payload: Buffer.alloc(chance.pick(payloads), log.end) }), 1)
    // Without this pause, the next batch is in the same frame.
    if (chance.happens(0.7)) await durable(log)
  }
}

/** Returns the disk with one sector that cannot be read any more. */
function withBadSector(disk: MemoryDisk, path: string, at: number): AsyncDisk {
  const whole = asyncDisk(disk)
  const fails = Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' })
  return {
    ...whole,
    readFile: read => (read === path ? Promise.reject(fails) : whole.readFile(read)),
    open: async (opened, mode) => {
      assert.ok(disk.exists(dirname(opened)), `there is no folder for ${opened}`)
      const file = await whole.open(opened, mode)
      const read = (target: Buffer, position: number): Promise<number> =>
        opened === path && position < at + SECTOR_BYTES && position + target.length > at
          ? Promise.reject(fails)
          : file.read(target, position)
      return { ...file, read }
    },
  }
}

test('whichever sector of the journal is bad, the partitions that lack something are told, and mostly by name', async () => {
  let [named, unnamed] = [0, 0]
  for (let seed = FIRST_SEED; seed < FIRST_SEED + 3; seed++) {
    const { disk, content } = await history(seed)
    for (const name of disk.list(JOURNAL).filter(each => each.endsWith('.journal'))) {
      const path = `${JOURNAL}/${name}`
      const { length } = disk.readFile(path)
      for (let at = 0; at < length; at += SECTOR_BYTES) {
        const where = `seed ${seed}, ${name} at ${at}`
        const { records, lost, failures } = await openRecordsOn(
          withBadSector(disk.killed(), path, at),
          OPTIONS,
        )
        assert.deepEqual(failures, [], where)
        if (lost === null) unnamed += 1
        else if (lost.length > 0) named += 1
        if (lost !== null) await check(records, content, lost, where)
      }
    }
  }
  assert.ok(named > unnamed, `${named} times by name, ${unnamed} times any may lack something`)
})

/** Checks that all logs that are not reported as damaged have their whole content. */
async function check(
  records: Records,
  content: ReadonlyMap<string, Content>,
  lost: readonly string[],
  where: string,
): Promise<void> {
  const logs = new Map(Array.from(records.logs, log => [keyOf(log), log]))
  for (const [key, { start, batches }] of content) {
    if (lost.includes(key)) continue
    const log = logs.get(key)
    assert.ok(log !== undefined, `${where}: ${key} is there`)
    assert.equal(log.start, start, `${where}: the start of ${key}`)
    const found = await contentOf(log)
    const isSame = found.length === batches.length && found.every((batch, i) => batch.equals(batches[i]!))
    assert.ok(isSame, `${where}: ${key} has ${found.length} batches of ${batches.length}`)
  }
  for (const key of logs.keys()) assert.ok(content.has(key) || lost.includes(key), `${where}: ${key} is gone`)
}
