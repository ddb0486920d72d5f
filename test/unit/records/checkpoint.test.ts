import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DamagedCheckpoint,
  readCheckpoint,
  writeCheckpoint,
} from '../../../src/records/journal/checkpoint.ts'
import type { LogState } from '../../../src/records/log-state.ts'
import { asyncDisk } from '../io/async-memory-disk.ts'
import { MemoryDisk } from '../io/memory-disk.ts'

test('a checkpoint of very many producers is written in turns with everything else', async () => {
  const disk = asyncDisk(new MemoryDisk())
  await disk.makeFolder('/data')
  const batches = Array.from({ length: 5 }, (_, i) => ({
    firstSequence: i,
    lastSequence: i,
    baseOffset: 2 ** 40 + i,
  }))
  const producers = Array.from({ length: 1_000 }, (_, id) => ({ id, epoch: 0, time: 17, batches }))
  const logs = Array.from(
    { length: 20 },
    (_, log): LogState => ({
      log,
      topicId: 'topic – with two bytes',
      partition: log,
      segments: [],
      settled: 1,
      end: 1,
      epochs: [],
      producers,
      gaps: [],
    }),
  )
  const checkpoint = { format: 1, journal: { sequence: 1, frame: 1, salt: 1 }, nextLog: 21, logs } as const
  let pauses = 0
  const pause = async (): Promise<void> => {
    pauses += 1
  }
  await writeCheckpoint({ disk, folder: '/data', pause }, checkpoint)
  assert.ok(pauses >= 10, `${pauses} pauses`)
  assert.deepEqual(await readCheckpoint(disk, '/data'), checkpoint)
})

test('one of the two copies is enough, and where both are damaged that is said', async () => {
  const memory = new MemoryDisk()
  const disk = asyncDisk(memory)
  const journal = { sequence: 1, frame: 1, salt: 1 }
  const checkpoint = { format: 1, journal, nextLog: 1, logs: [] } as const
  await disk.makeFolder('/data')
  await writeCheckpoint({ disk, folder: '/data', pause: async () => {} }, checkpoint)
  memory.damage('/data/checkpoint', bytes => void bytes.fill('x', 20, 25))
  assert.deepEqual(await readCheckpoint(disk, '/data'), checkpoint)
  memory.damage('/data/checkpoint.copy', bytes => void bytes.fill('x', 20, 25))
  await assert.rejects(readCheckpoint(disk, '/data'), DamagedCheckpoint)
})
