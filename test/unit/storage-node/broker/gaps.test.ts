import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { markerBatch } from '../../../../src/shared/protocol/kafka/end-marker.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { baseOffsetOf, TRANSACTIONAL } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import { CoordinatorLog } from '../../../../src/storage-node/coordinators/runtime/coordinator-log.ts'
import { DamagedRecords } from '../../../../src/storage-node/records/unreadable-records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { Client } from '../kafka-api/client.ts'
import { contentOf } from '../records/store.ts'
import { hasAborted } from '../records/transactional.ts'
import { appendTo, Brokers, until } from './brokers.ts'

const COUNT = 20
const OFFSETS = Array.from({ length: COUNT }, (_, offset) => offset)

function plainBatch(offset: number): Buffer {
  return batchWith([{ key: null, value: Buffer.from(`batch ${offset}.`) }], { timestamp: Date.now() })
}

/** Broker 1 leads. With a sector of the journal, its disk has lost one batch. */
class Replicas extends Brokers {
  /** The batches before the loss. */
  whole: Buffer[] = []
  readonly #count: number

  /** `count`: batches that are written before the loss. */
  constructor(count = COUNT) {
    super()
    this.#count = count
  }

  /** `others`: brokers that have all batches. */
  async lose(lost: number, others: readonly number[], batchAt = plainBatch): Promise<this> {
    this.createTopic('t', 1, { 'retention.ms': '-1' })
    const disk = new MemoryDisk()
    await this.start(1, asyncDisk(disk))
    for (const id of others) await this.start(id)
    for (const offset of OFFSETS.slice(0, this.#count)) appendTo(this.hosted(1), batchAt(offset))
    await until(
      () => 'all have all',
      () => [1, ...others].every(id => this.hosted(id).durableEnd === this.#count),
    )

    this.whole = await contentOf(this.hosted(1).log)
    await this.start(1, asyncDisk(withDamaged(disk.killed(), `batch ${lost}.`)))
    assert.deepEqual(this.hosted(1).log.gaps.all, [{ from: lost, to: lost + 1 }])
    return this
  }

  committed(end = COUNT): Promise<void> {
    return until(
      () => `${end} records are committed`,
      () => this.hosted(1).highWatermark === end,
    )
  }

  /** Starts broker 2 with an empty disk, and waits until it is in sync. */
  async addEmpty(end = COUNT): Promise<void> {
    this.setStatus(2, 'OFFLINE')
    this.setStatus(2, 'ONLINE')
    await this.start(2)
    await until(
      () => `2 is in sync: ${this.hosted(2).end}\n${this.faults.join('\n')}`,
      () => this.machine.partition('t').isr.includes(2) && this.hosted(2).durableEnd === end,
    )
  }

  async giveUp(id: number, lost: number): Promise<void> {
    assert.deepEqual(await this.broker(id).lostRecords.giveUp(this.hosted(id)), [
      { from: lost, to: lost + 1 },
    ])
  }

  isWhole(id = 1): Promise<void> {
    return until(
      () => `broker ${id} has no gap`,
      () => !this.hosted(id).log.damage.isDamaged,
    )
  }

  /** Reads from the start, as a consumer does. Returns the offsets of the batches before the end, or before the first error. */
  async consumed(id = 1): Promise<{ offsets: number[]; errorCode: number }> {
    const client = new Client(this.broker(id))
    const offsets: number[] = []
    for (;;) {
      const answer = await client.fetch([{ fetchOffset: (offsets.at(-1) ?? -1) + 1 }])
      const { records, errorCode } = answer.topics[0]!.partitions[0]!
      if (records.length === 0) return { offsets, errorCode }
      offsets.push(...records.map(batch => baseOffsetOf(batch)))
    }
  }
}

function withDamaged(disk: MemoryDisk, text: string): MemoryDisk {
  for (const name of disk.list('/data/journal'))
    disk.damage(`/data/journal/${name}`, bytes => {
      if (bytes.includes(text)) bytes.write('BAD', bytes.indexOf(text))
    })
  return disk
}

function waitsAt(offset: number) {
  return { offsets: OFFSETS.slice(0, offset), errorCode: KAFKA_ERRORS.KAFKA_STORAGE_ERROR }
}

const ALL = { offsets: OFFSETS, errorCode: KAFKA_ERRORS.NONE }

for (const lost of [0, 7, COUNT - 1])
  test(`a consumer waits at a gap, which is then filled from a replica that has the records (offset ${lost})`, async () => {
    await using replicas = await new Replicas().lose(lost, [2])
    await replicas.committed()

    assert.deepEqual(await replicas.consumed(), waitsAt(lost))
    await replicas.isWhole()
    assert.deepEqual(await replicas.consumed(), ALL)
    assert.deepEqual(await contentOf(replicas.hosted(1).log), replicas.whole)
  })

for (const lost of [0, 7, COUNT - 1])
  test(`a gap that no replica can fill is given up, and consumers go on behind it (offset ${lost})`, async () => {
    await using replicas = await new Replicas().lose(lost, [])
    appendTo(replicas.hosted(1), plainBatch(COUNT))
    await replicas.addEmpty(COUNT + 1)
    await replicas.committed(COUNT + 1)
    // No repair begins now. It would fail, but could be under way when the records are given up.
    replicas.spaceOfFirst.writeFault = 'no space'
    assert.deepEqual(await replicas.consumed(), waitsAt(lost))

    await replicas.giveUp(1, lost)
    assert.deepEqual(await replicas.consumed(), { ...ALL, offsets: [...OFFSETS, COUNT] })
  })

test('a log that has lost its only batch, and never had a file, is repaired', async () => {
  await using replicas = await new Replicas(1).lose(0, [2])
  await replicas.committed(1)

  assert.deepEqual(await replicas.consumed(), waitsAt(0))
  await replicas.isWhole()
  assert.deepEqual(await contentOf(replicas.hosted(1).log), replicas.whole)
})

for (const count of [1, COUNT])
  test(`retention does not delete a gap at the start before the records behind it (log of ${count})`, async () => {
    await using replicas = await new Replicas(count).lose(0, [2])
    assert.equal(
      replicas.hosted(1).log.truncator.retentionStart({ since: 0, bytesMax: Number.POSITIVE_INFINITY }),
      0,
    )
  })

test('a gap that is filled but still marked, as after a crash, is cleared without another replica', async () => {
  await using replicas = new Replicas()
  replicas.createTopic('t', 1, { 'retention.ms': '-1' }, [1])
  await replicas.start(1)
  for (const offset of OFFSETS) appendTo(replicas.hosted(1), plainBatch(offset))
  await replicas.committed()
  await replicas.start(1)
  replicas.hosted(1).log.gaps.add({ from: 7, to: 8 })

  assert.deepEqual(await replicas.consumed(), waitsAt(7))
  await replicas.isWhole()
  assert.deepEqual(await replicas.consumed(), ALL)
})

test('what its leader has lost with the journal a new replica lacks as well, and it comes to be in sync', async () => {
  await using replicas = await new Replicas().lose(7, [])
  await replicas.addEmpty()
  for (let again = 0; again < 2; again++) {
    assert.deepEqual(await contentOf(replicas.hosted(2).log), replicas.whole.toSpliced(7, 1))
    await replicas.start(2)
  }
  assert.deepEqual(replicas.hosted(2).log.gaps.all, [{ from: 7, to: 8, isShared: true }])
})

test('a gap that was copied from the leader, and is in no segment yet, is repaired too', async () => {
  await using replicas = await new Replicas().lose(7, [])
  await replicas.addEmpty()
  await replicas.committed()
  await replicas.giveUp(1, 7)

  await replicas.hosted(2).log.damage.scrub(async () => {})
  await replicas.isWhole(2)
  assert.deepEqual(await contentOf(replicas.hosted(2).log), await contentOf(replicas.hosted(1).log))
})

test('a coordinator does not load a log with a gap', async () => {
  await using replicas = await new Replicas().lose(7, [])
  await replicas.addEmpty()
  const codec = { write: () => assert.fail('nothing is written'), read: () => null }

  const log = new CoordinatorLog(replicas.hosted(1), codec, nodeClock)
  const load = async (entries: AsyncIterable<unknown>) => void (await Array.fromAsync(entries))
  await assert.rejects(log.load({ load, snapshot: () => [], resigned() {} }), DamagedRecords)
})

test('records of an aborted transaction that come back into a gap are known to be aborted', async () => {
  const producer = { producerId: 1, producerEpoch: 0 }
  const record = { key: null, value: Buffer.from('batch 7.') }
  const ofTransaction: Record<number, Buffer> = {
    7: batchWith([record], { timestamp: 1, producer, baseSequence: 0, attributes: TRANSACTIONAL }),
    9: markerBatch({ ...producer, isCommitted: false, coordinatorEpoch: 0 }, 1),
  }
  await using replicas = await new Replicas().lose(7, [2], at => ofTransaction[at] ?? plainBatch(at))
  await replicas.committed()

  await replicas.hosted(1).log.damage.scrub(async () => {})
  await replicas.isWhole()
  assert.equal(hasAborted(replicas.hosted(1).log, producer.producerId, 7), true)
  assert.equal(replicas.hosted(1).lastStableOffset, COUNT)
})
