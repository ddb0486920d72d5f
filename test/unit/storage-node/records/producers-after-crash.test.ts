import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { headerOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { seeded } from '../../../harness/chance.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk, outages } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { openRecords, openRecordsOn, SMALL } from './store.ts'

const BATCHES = 40
/** Turns of the event loop that a write to the journal takes. Segments are written in one, so they can be ahead of it. */
const JOURNAL_TURNS = 6

function turn(): Promise<void> {
  return new Promise(resolve => setImmediate(resolve))
}

function withSlowJournal(disk: AsyncDisk): AsyncDisk {
  return {
    ...disk,
    async open(path, mode) {
      const file = await disk.open(path, mode)
      const writeDurably: typeof file.writeDurably = async (bytes, position) => {
        for (let i = path.includes('/journal/') ? JOURNAL_TURNS : 1; i > 0; i--) await turn()
        await file.writeDurably(bytes, position)
      }
      return { ...file, writeDurably }
    },
  }
}

test('a batch that is lost in a crash is taken when the producer sends it again', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecordsOn(withSlowJournal(asyncDisk(disk)), SMALL)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  const moments: MemoryDisk[] = []
  disk.changed = () => moments.push(disk.killed())
  const sent = Array.from({ length: BATCHES }, (_, baseSequence) =>
    batchOf({ producerId: 7, producerEpoch: 0, baseSequence, payload: 'x'.repeat(300) }),
  )
  for (const batch of sent) {
    log.append(Buffer.from(batch), 1)
    await turn()
  }
  await records.close()

  for (const moment of moments)
    for (const left of [moment.killed(), ...outages(moment, 4, seeded(1))]) {
      const again = await openRecords(left)
      for (const { producers, end } of again.records.logs)
        for (const batch of sent) {
          const verdict = producers.judge(headerOf(batch))
          assert.ok(
            verdict.kind !== 'duplicate' || verdict.baseOffset < end,
            'it counts as stored, and is not',
          )
        }
    }
})
