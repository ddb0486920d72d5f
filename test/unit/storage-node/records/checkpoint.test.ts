import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { stamp } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { COPIES, DamagedCheckpoint } from '../../../../src/storage-node/records/checkpoint/checkpoint.ts'
import { readCheckpoint } from '../../../../src/storage-node/records/checkpoint/read-checkpoint.ts'
import { emptyLog } from '../../../../src/storage-node/records/log-state.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { seeded } from '../../../harness/chance.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk, outages } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { append } from './compacted.ts'
import { checkpoint, contentOf, logOf, openRecords, SMALL } from './store.ts'

const ROOMY = { ...SMALL, partBytesMin: 2 ** 20, partBytesMax: 2 ** 20, segmentBytes: 100 }

/** Returns a log with 300 segments and 300 producers, of which a checkpoint has all. */
async function large() {
  const disk = new MemoryDisk()
  const opened = await openRecords(disk, ROOMY)
  const log = opened.records.create('topic – with two bytes', 0)
  await append(
    log,
    ...Array.from({ length: 300 }, (_, producerId) =>
      batchOf({ producerId, producerEpoch: 0, baseSequence: 0 }),
    ),
  )
  await opened.records.rewrites.roll(log)
  await checkpoint(opened)
  return { disk, log, ...opened }
}

function stateOf(log: PartitionLog) {
  return { ...log.state, producers: [...log.producers.all].sort((a, b) => a.id - b.id) }
}

function withChecksum(text: string): Buffer {
  return Buffer.from(`${crc32(text).toString(16).padStart(8, '0')}\n${text}`)
}

test('a checkpoint costs what has changed, and a start puts all of them together', async () => {
  const opened = await large()
  const { disk, records, log } = opened
  assert.ok(records.measures.checkpointBytes > 40_000)

  await append(log, batchOf({ producerId: 5, producerEpoch: 0, baseSequence: 1 }))
  await records.rewrites.roll(log)
  await records.deleteBefore(log, 10)
  log.producers.forget(7)
  await checkpoint(opened)
  assert.ok(records.measures.checkpointBytes < 800, `${records.measures.checkpointBytes} bytes`)

  const expected = stateOf(log)
  await records.close()
  assert.deepEqual(stateOf(logOf((await openRecords(disk, ROOMY)).records, log.topicId)), expected)
})

test('the files begin anew when the changes outweigh the rest, and a deleted log is in neither', async () => {
  const disk = new MemoryDisk()
  const opened = await openRecords(disk, { ...ROOMY, changesBytesMin: 2_000 })
  for (let i = 0; i < 100; i++) {
    const log = opened.records.create(`topic-${i}`, 0)
    await append(log, batchOf())
    await checkpoint(opened)
    await opened.records.delete(log)
    assert.ok(disk.readFile('/data/checkpoint.a').length < 3_000)
  }
  await checkpoint(opened)
  assert.deepEqual((await readCheckpoint(asyncDisk(disk), '/data'))!.logs, [])
})

test('one of the two copies is enough, whichever byte of the other is damaged. If both are, that is said', async () => {
  const disk = new MemoryDisk()
  const opened = await openRecords(disk, ROOMY)
  await append(opened.records.create('topic', 0), batchOf())
  await opened.records.close()
  const read = () => readCheckpoint(asyncDisk(disk), '/data')
  const whole = await read()
  const flip = (name: string, at: number) =>
    disk.damage(`/data/${name}`, bytes => void bytes.writeUInt8(bytes[at]! ^ 1, at))

  for (const name of ['checkpoint', ...COPIES])
    for (let at = 0; at < disk.readFile(`/data/${name}`).length; at++) {
      flip(name, at)
      assert.deepEqual(await read(), whole, `${name} at ${at}`)
      flip(name, at)
    }
  for (const name of COPIES) flip(name, disk.readFile(`/data/${name}`).length - 1)
  await assert.rejects(read(), DamagedCheckpoint)
})

test('a folder of a newer format is refused, and nothing in it changes', async () => {
  const { disk, records } = await large()
  await records.close()
  disk.put('/data/checkpoint', withChecksum('needs a newer DMQ\n{"format":4}\n'))
  const before = disk.count('write') + disk.count('remove')
  await assert.rejects(openRecords(disk), /a newer release of DMQ has written these records, in format 4/)
  assert.equal(disk.count('write') + disk.count('remove'), before)
})

test('a folder of format 1 opens whole, whenever the power fails during its first start', async () => {
  const batch = batchOf({ producerId: 7, producerEpoch: 0, baseSequence: 0 })
  stamp(batch, 0, 1)
  const producers = [
    { id: 7, epoch: 0, time: 1_000_000, batches: [{ firstSequence: 0, lastSequence: 0, baseOffset: 0 }] },
  ]
  const segments = [{ base: 0, bytes: batch.length }]
  const log = {
    ...emptyLog(1, 't', 0),
    segments,
    settled: 1,
    end: 1,
    epochs: [{ epoch: 1, start: 0 }],
    producers,
  }
  const head = { format: 1, journal: { sequence: 3, frame: 9, salt: 1 }, nextLog: 2 }
  const disk = new MemoryDisk()
  disk.makeFolder('/data/logs/t-0.1')
  disk.put('/data/logs/t-0.1/00000000000000000000.log', batch)
  for (const name of ['checkpoint', 'checkpoint.copy'])
    disk.put(`/data/${name}`, withChecksum(`${JSON.stringify(head)}\n${JSON.stringify(log)}\n`))

  const moments: MemoryDisk[] = []
  disk.changed = () => moments.push(disk.killed())
  await openRecords(disk)
  assert.deepEqual(disk.list('/data'), ['checkpoint', ...COPIES, 'journal', 'logs'])
  for (const left of moments.flatMap(moment => [...outages(moment, 8, seeded(1))])) {
    const found = logOf((await openRecords(left)).records, 't')
    assert.deepEqual([await contentOf(found), [...found.producers.all]], [[batch], producers])
  }
})
