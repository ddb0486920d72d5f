import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Records } from '../../../../src/storage-node/records/records.ts'
import { Chance } from '../../../harness/chance.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { durable, type Opened, openRecords } from './store.ts'

const JOURNAL = '/data/journal'
const TOPICS = ['a', 'b', 'c']
const SECTOR_BYTES = 512
const HISTORIES = 12

/** Lets a few processes write, and kills each. So the journal has parts of several processes, and checkpoints of any age. */
async function history(chance: Chance): Promise<{ disk: MemoryDisk; ends: Map<string, number> }> {
  let disk = new MemoryDisk()
  let ends = new Map<string, number>()

  for (let processes = chance.between(1, 3); processes > 0; processes--) {
    const { records } = await openRecords(disk)
    for (let batches = chance.between(1, 20); batches > 0; batches--) {
      const topic = chance.pick(TOPICS)
      const log = [...records.logs].find(({ topicId }) => topicId === topic) ?? records.create(topic, 0)
      log.beginEpoch(1)
      log.append(batchOf({ payload: 'x'.repeat(chance.pick([5, 300])) }), 1)
      await durable(log)
    }
    disk = disk.killed()
    ends = wholeEnds(records)
  }
  return { disk, ends }
}

/** Returns the offset up to which each log has all its records. */
function wholeEnds(records: Records): Map<string, number> {
  return new Map([...records.logs].map(log => [log.topicId, log.gaps.all[0]?.from ?? log.end]))
}

/** Returns the topics whose logs lack records before these ends. */
function lackingIn(records: Records, ends: Map<string, number>): string[] {
  const found = wholeEnds(records)
  return [...ends].filter(([topic, end]) => (found.get(topic) ?? 0) < end).map(([topic]) => topic)
}

function untold(lacking: readonly string[], lost: Opened['lost']): string[] {
  return lacking.filter(topic => lost !== null && !lost.includes(`${topic}-0`))
}

/** Yields ranges of bytes that a disk may lose together: each sector, each eight of them, and the whole file. */
function* rangesIn(length: number): Generator<readonly [from: number, to: number]> {
  for (const size of [SECTOR_BYTES, 8 * SECTOR_BYTES, length])
    for (let at = 0; at < length; at += size) yield [at, Math.min(length, at + size)]
}

test('whichever sectors of the journal are lost, each log that lacks records is named', async () => {
  let losses = 0
  for (let seed = 1; seed <= HISTORIES; seed++) {
    const { disk, ends } = await history(new Chance(seed))

    for (const name of disk.list(JOURNAL).filter(name => name.endsWith('.journal')))
      for (const [from, to] of rangesIn(disk.readFile(`${JOURNAL}/${name}`).length)) {
        const damaged = disk.killed()
        damaged.damage(`${JOURNAL}/${name}`, bytes => void bytes.fill(0xff, from, to))
        const { records, lost } = await openRecords(damaged)

        const lacking = lackingIn(records, ends)
        assert.deepEqual(untold(lacking, lost), [], `seed ${seed}, bytes ${from} to ${to} of ${name}`)
        losses += lacking.length
      }
  }
  assert.ok(losses > 100, `${losses} losses`)
})

// The newest files may be younger than the checkpoint. Then only the controller can tell, by the number of the next frame.
test('whichever files of the journal are removed, the loss is told, or the number of the next frame goes back', async () => {
  let losses = 0
  for (let seed = 1; seed <= 10 * HISTORIES; seed++) {
    const { disk, ends } = await history(new Chance(seed))
    const { nextFrame: before } = (await openRecords(disk.killed())).records
    const names = disk.list(JOURNAL).filter(name => name.endsWith('.journal'))

    for (const removed of [...names.map(name => [name]), names]) {
      const damaged = disk.killed()
      for (const name of removed) damaged.remove(`${JOURNAL}/${name}`)
      const { records, lost } = await openRecords(damaged)
      if (records.nextFrame < before) continue

      const lacking = lackingIn(records, ends)
      assert.deepEqual(untold(lacking, lost), [], `seed ${seed}, without ${removed}`)
      losses += lacking.length
    }
  }
  assert.ok(losses > 10, `${losses} losses`)
})
