import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffsetOf, lastOffsetOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { DamagedRecords } from '../../../../src/storage-node/records/unreadable-records.ts'
import { Chance } from '../../../harness/chance.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { durable, logOf, openRecords } from './store.ts'

/** No checksum covers the offset of a batch. Its neighbours confirm it, and these may be gaps, deleted records, cuts or damage. */

const FOLDER = '/data/logs/topic-0.1'
const BATCH_BYTES = 600
const HISTORIES = 15
const STEPS = 14
/** Flips of higher bits lead beyond the end of these logs. */
const OFFSET_BITS = 6

/** `written` has the base offset of each batch, by the mark that fills its records. */
type History = { readonly disk: MemoryDisk; readonly written: Map<number, number> }

/** Writes a log with gaps, some of them in a row, with cuts, and with deleted records. */
async function history(chance: Chance): Promise<History> {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  const written = new Map<number, number>()

  for (let mark = 0; mark < STEPS; mark++) {
    const step = chance.pick(['none', 'none', 'none', 'none', 'gap', 'gaps', 'cut'])
    if (step === 'gaps') log.skipTo(log.end + chance.between(1, 4))
    if (step === 'gap' || step === 'gaps') log.skipTo(log.end + chance.between(1, 4))
    if (step === 'cut' && mark > 0) await records.truncate(log, chance.pick(placesToCut(log, written)))
    for (const [old, base] of written) if (base >= log.end) written.delete(old)

    log.beginEpoch(1)
    const payload = Buffer.alloc(BATCH_BYTES - 61, mark)
    written.set(mark, log.append(batchOf({ count: chance.between(1, 4), payload }), 1))
    await durable(log)
  }

  await records.deleteBefore(log, chance.between(0, log.end >> 1))
  await records.close()
  return { disk, written }
}

function placesToCut(log: PartitionLog, written: History['written']): number[] {
  const inGaps = log.gaps.all.map(({ to }) => to - 1)
  return [...written.values(), ...inGaps].sort((a, b) => a - b).slice(-3)
}

/** Reads at each offset, and fails if a batch has a wrong offset. Returns the marks of the batches that were served. */
async function served(disk: MemoryDisk, { written }: History, what: string): Promise<Set<number>> {
  const log = logOf((await openRecords(disk)).records, 'topic')
  const marks = new Set<number>()

  for (let offset = log.start; offset < log.end; offset++)
    for (const batch of await readOrNothing(log, offset)) {
      const mark = batch.at(-1)!
      assert.ok(lastOffsetOf(batch) >= offset)
      assert.equal(baseOffsetOf(batch), written.get(mark), `${what}: read at ${offset}`)
      marks.add(mark)
    }
  return marks
}

async function readOrNothing(log: PartitionLog, offset: number): Promise<Buffer[]> {
  try {
    return await log.read(offset, 1)
  } catch (error) {
    if (error instanceof DamagedRecords) return []
    throw error
  }
}

/** Yields the file and the position of each batch. */
function* placesOn(disk: MemoryDisk): Generator<readonly [path: string, at: number]> {
  for (const path of disk.list(FOLDER).map(name => `${FOLDER}/${name}`))
    for (let at = 0; at < disk.readFile(path).length; at += BATCH_BYTES) yield [path, at]
}

function flipped(disk: MemoryDisk, path: string, at: number, bit: number): MemoryDisk {
  const copy = disk.killed()
  copy.damage(path, bytes => void bytes.writeUInt8(bytes[at]! ^ (1 << bit), at))
  return copy
}

test('gaps, cuts and deleted records are no damage', async () => {
  for (let seed = 1; seed <= 10 * HISTORIES; seed++) {
    const { disk } = await history(new Chance(seed))
    const log = logOf((await openRecords(disk)).records, 'topic')

    await log.damage.scrub(async () => {})
    assert.deepEqual(log.segments.damaged, [], `seed ${seed}`)
  }
})

test('whichever offset is wrong, next to gaps, cuts or deleted records, no batch is served under it', async () => {
  for (let seed = 1; seed <= HISTORIES; seed++) {
    const past = await history(new Chance(seed))

    for (const [path, at] of placesOn(past.disk))
      for (let bit = 0; bit < OFFSET_BITS; bit++)
        await served(
          flipped(past.disk, path, at + 7, bit),
          past,
          `seed ${seed}, ${path} at ${at}, bit ${bit}`,
        )
  }
})

test('a damaged record costs its batch and no other, next to gaps, cuts or deleted records', async () => {
  for (let seed = 1; seed <= HISTORIES; seed++) {
    const past = await history(new Chance(seed))
    const all = await served(past.disk.killed(), past, `seed ${seed}`)
    assert.ok(all.has(STEPS - 1), `seed ${seed}: the undamaged log serves its newest batch`)

    for (const [path, at] of placesOn(past.disk)) {
      const what = `seed ${seed}, ${path} at ${at}`
      const left = await served(flipped(past.disk, path, at + 100, 0), past, what)
      const mark = past.disk.readFile(path)[at + 100]!
      assert.deepEqual(left, all.difference(new Set([mark])), what)
    }
  }
})
