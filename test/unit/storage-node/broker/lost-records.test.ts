import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchWith, recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { segmentName } from '../../../../src/storage-node/records/segments/segment.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk, systemError } from '../../../harness/disks/memory-disk.ts'
import { contentOf } from '../records/store.ts'
import { appendTo, Brokers, until } from './brokers.ts'

const RECORDS = 6
const batch = () => batchWith([{ key: Buffer.from('k'), value: Buffer.alloc(200, 'x') }], { timestamp: 1 })
const BATCH_BYTES = batch().length

/** Two brokers with the same records in one segment. */
class Replicas extends Brokers {
  readonly disks = { 1: new MemoryDisk(), 2: new MemoryDisk() }

  async fill(policy = 'delete'): Promise<this> {
    this.createTopic('t', 1, { 'cleanup.policy': policy, 'retention.ms': '-1' })
    for (const id of [1, 2] as const) await this.start(id, asyncDisk(this.disks[id]))
    for (let i = 0; i < RECORDS; i++) appendTo(this.hosted(1), batch())
    await this.copied()
    for (const id of [1, 2]) await this.start(id)
    return this
  }

  copied(): Promise<void> {
    return until(
      () => 'broker 2 has all',
      () => this.hosted(2).highWatermark === RECORDS,
    )
  }

  /** Writes zeros over the batches with these offsets. */
  erase(id: 1 | 2, offsets: readonly number[]): void {
    this.disks[id].damage(`${this.hosted(id).log.segments.folder}/${segmentName(0)}`, bytes => {
      for (const offset of offsets) bytes.fill(0, offset * BATCH_BYTES, (offset + 1) * BATCH_BYTES)
    })
  }

  /** Lets broker 1 notice its damage, while no repair can begin. */
  async noticed() {
    this.spaceOfFirst.writeFault = 'no room'
    await this.hosted(1).log.damage.scrub(async () => {})
    return { lostRecords: this.broker(1).lostRecords, hosted: this.hosted(1) }
  }

  async offsetsAt(id: number): Promise<number[]> {
    return (await contentOf(this.hosted(id).log)).flatMap(recordsIn).map(({ offset }) => offset)
  }
}

for (const policy of ['delete', 'compact']) {
  test(`records that no replica has are given up, and a new replica gets all others (${policy})`, async () => {
    await using replicas = await new Replicas().fill(policy)
    replicas.erase(1, [0, 2, 3, 5])
    await replicas.start(2, asyncDisk(new MemoryDisk()))
    const { lostRecords, hosted } = await replicas.noticed()

    const lost = [
      { from: 0, to: 1 },
      { from: 2, to: 4 },
      { from: 5, to: 6 },
    ]
    assert.deepEqual(await lostRecords.find(hosted), lost)
    assert.ok(hosted.log.damage.isDamaged, 'a look changes nothing')
    assert.deepEqual(await lostRecords.giveUp(hosted), lost)

    await replicas.copied()
    await replicas.start(1)
    for (const id of [1, 2]) assert.deepEqual(await replicas.offsetsAt(id), [1, 4])
  })

  test(`nothing is given up that another replica has, or may have (${policy})`, async () => {
    await using replicas = await new Replicas().fill(policy)
    replicas.erase(1, [2])
    const { lostRecords, hosted } = await replicas.noticed()
    assert.deepEqual(await lostRecords.giveUp(hosted), [])

    replicas.disks[2].readFault = ({ path }) => {
      throw systemError('EMFILE', path)
    }
    await assert.rejects(lostRecords.giveUp(hosted), /broker 2 cannot read them now/)
    replicas.answering = () => Promise.reject(new Error('the answer is lost'))
    await assert.rejects(lostRecords.giveUp(hosted), /broker 2 does not answer/)
    await replicas.stop(2)
    await assert.rejects(lostRecords.giveUp(hosted), /broker 2 may have them, and is away/)
  })
}

for (const policy of ['delete', 'compact'])
  test(`only records that all replicas lack are given up, and the others are copied (${policy})`, async () => {
    await using replicas = await new Replicas().fill(policy)
    replicas.erase(1, [1, 2, 3, 4])
    replicas.erase(2, [2])
    const { lostRecords, hosted } = await replicas.noticed()
    assert.deepEqual(await lostRecords.giveUp(hosted), [{ from: 2, to: 3 }])
    assert.deepEqual(await replicas.offsetsAt(1), [0, 1, 3, 4, 5])
  })

test('nothing is given up of a file that the system refuses', async () => {
  await using replicas = await new Replicas().fill()
  replicas.erase(2, [0])
  replicas.disks[1].readFault = ({ path }) => {
    throw systemError('EACCES', path)
  }
  const { lostRecords, hosted } = await replicas.noticed()
  await assert.rejects(lostRecords.giveUp(hosted), /EACCES/)
})
