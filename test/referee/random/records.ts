import * as fc from 'fast-check'
import { deleteRecords, fetch, listOffsets, produce } from '../../harness/kafka/apis.ts'
import {
  batch,
  CODECS,
  fetchRequest,
  offsetRequest,
  produceRequest,
  record,
  TIME,
  TIMEOUT_MS,
} from '../../harness/kafka/requests.ts'
import { newProducer } from '../cases/requests.ts'
import { move, often, slip, waitingAndNot } from './sequence.ts'

/** The third one does not exist. */
const partition = fc.constantFrom(0, 0, 0, 1, 2)
const offset = fc.integer({ min: -1, max: 12 })
const text = fc.option(fc.constantFrom('', 'a', 'b'.repeat(200)))
const records = fc.array(fc.record({ value: text, key: text, time: fc.nat(9) }), {
  minLength: 1,
  maxLength: 4,
})

export const RECORD_SEQUENCES = waitingAndNot(
  'produce and fetch',
  fc.oneof(
    often(
      move('produce', {
        partition,
        records,
        codec: fc.constantFrom(...Object.values(CODECS)),
        acks: fc.constantFrom(-1, 1),
      }),
      4,
    ),
    often(move('fetch', { partition, offset, partitionMaxBytes: fc.constantFrom(1 << 20, 0, 300) }), 2),
    often(
      move('search', {
        partition,
        time: fc.oneof(
          fc.constantFrom(-1, -2, -3),
          fc.nat(10).map(ms => TIME + ms),
        ),
      }),
      2,
    ),
    move('delete', { partition, offset }),
  ),
  async (stage, moves, send) => {
    const topic = await stage.topic('a', {}, 2)
    for (const [i, one] of moves.entries()) {
      const index = one.partition
      // A known difference: Kafka finds the largest time among deleted records too.
      if (
        one.do === 'search' &&
        one.time === -3 &&
        moves.slice(0, i).some(earlier => earlier.do === 'delete')
      )
        continue
      if (one.do === 'produce') {
        const bytes = batch(
          one.records.map(({ value, key, time }) => record(value, key, TIME + time)),
          one,
        )
        await send(produce, 9, produceRequest(topic, bytes, { index, acks: one.acks }))
      } else if (one.do === 'fetch') {
        const wanted = { partition: index, fetchOffset: one.offset, partitionMaxBytes: one.partitionMaxBytes }
        await send(fetch, 12, fetchRequest(topic, wanted))
      } else if (one.do === 'search')
        await send(listOffsets, 7, offsetRequest(topic, one.time, { partitionIndex: index }))
      else {
        const topics = [{ name: topic.name, partitions: [{ partitionIndex: index, offset: one.offset }] }]
        await send(deleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS })
      }
    }
    await send(fetch, 12, fetchRequest(topic))
  },
)

const producer = fc.nat(1)

export const IDEMPOTENT_SEQUENCES = waitingAndNot(
  'idempotent producers',
  fc.oneof(
    often(
      move('write', {
        producer,
        count: fc.integer({ min: 1, max: 3 }),
        sequenceOffBy: slip(-2, -1, 1, 5),
        epochOffBy: slip(-1, 1),
      }),
      6,
    ),
    often(move('repeat', { back: fc.nat(7) }), 2),
    move('next epoch', { producer }),
  ),
  async (stage, moves, send) => {
    const topic = await stage.topic('a')
    const ids = [await newProducer(stage), await newProducer(stage)]
    const producers = ids.map(({ producerId }) => ({ producerId, epoch: 1, next: 0 }))
    const sent: Buffer[] = []
    for (const one of moves) {
      if (one.do === 'next epoch') {
        const who = producers[one.producer]!
        Object.assign(who, { epoch: who.epoch + 1, next: 0 })
        continue
      }
      if (one.do === 'write') {
        const who = producers[one.producer]!
        const producer = { producerId: who.producerId, producerEpoch: who.epoch + one.epochOffBy }
        sent.push(batch(one.count, { producer, sequence: Math.max(0, who.next + one.sequenceOffBy) }))
        if (one.sequenceOffBy === 0 && one.epochOffBy === 0) who.next += one.count
      }
      const bytes = sent.at(one.do === 'write' ? -1 : -1 - one.back)
      if (bytes !== undefined) await send(produce, 9, produceRequest(topic, bytes))
    }
    await send(fetch, 12, fetchRequest(topic))
  },
)
