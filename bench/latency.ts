// How long does a record take from its producer to its consumer, beside Apache Kafka? npm run bench -- latency [--rate N] ...
//
// A light client writes single records at a fixed rate, with acks=all, and reads them. DMQ has synced each record on all brokers before
// anybody reads it. Kafka has not, unless it is told to: that is the third row. Needs Java 25 and Maven.
//
// In the second table, others write records of 1 KB to another topic meanwhile. In the third, the consumer reads 500 partitions of one broker, of which one gets the records.
import { setTimeout } from 'node:timers/promises'
import { listOffsets } from '../src/shared/protocol/kafka/apis/list-offsets.ts'
import { produce } from '../src/shared/protocol/kafka/apis/produce.ts'
import { encodeRequest } from '../src/shared/protocol/kafka/headers.ts'
import { batchWith } from '../src/shared/protocol/kafka/records.ts'
import { Session } from '../test/harness/kafka/light-consumer.ts'
import { writeLightly } from '../test/harness/kafka/light-producer.ts'
import { Link, partitionsByPort } from '../test/harness/kafka/link.ts'
import { createTopic, type Target, untilServed, withTargets } from './lib/kafka-targets.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { percentile } from './lib/stats.ts'
import { inWarmTurns } from './lib/warm-turns.ts'

const values = benchOptions('latency', 'How long does a record take from its producer to its consumer?', {
  brokers: [3, 'of each, and copies of each record'],
  rate: [100, 'records a second'],
  load: [5, 'MB a second that others write, in the second table'],
  seconds: [5, 'of each measurement'],
  rounds: [3, 'measurements of each; the median counts'],
})
const LOAD_PARTITIONS = 48
const WIDE_PARTITIONS = 500
const LATEST = -1

const beside = (target: Target): Target => ({ ...target, topic: 'load' })

/** Returns the time of each record. It is written when it is due, whether or not those before it are answered. */
async function latenciesOf({ port, topic }: Target, rate = values.rate): Promise<number[]> {
  const [leader, partitions] = [...(await partitionsByPort(port, topic))].find(([, led]) => led.includes(0))!
  using writer = await Link.to(leader)
  using reader = await Link.to(leader)
  const wanted = { replicaId: -1, topics: [{ name: topic, partitions: [{ timestamp: LATEST }] }] as never }
  const end = await reader.ask(
    listOffsets,
    2,
    encodeRequest(listOffsets, 2, wanted),
    ({ topics }) => topics[0]!.partitions[0]!.offset,
  )
  const count = rate * values.seconds
  const [sent, times, answers]: [number[], number[], Promise<unknown>[]] = [[], [], []]

  async function read(): Promise<void> {
    const session = new Session(
      reader,
      topic,
      new Map(partitions.map(index => [index, index === 0 ? end : 0])),
    )
    while (times.length < count)
      await session.fetch(() => times.push(performance.now() - sent[times.length]!))
  }
  const reading = read()
  const records = batchWith([{ key: null, value: Buffer.alloc(100, 'x') }], { timestamp: Date.now() })
  const topics = [{ name: topic, partitions: [{ index: 0, records }] }]
  const frame = encodeRequest(produce, 8, { transactionalId: null, acks: -1, timeoutMs: 60_000, topics })
  for (const begun = performance.now(); sent.length < count;) {
    await setTimeout(Math.max(0, begun + (1_000 * sent.length) / rate - performance.now()))
    sent.push(performance.now())
    answers.push(writer.ask(produce, 8, frame, () => {}))
  }
  await Promise.all([reading, ...answers])
  return times
}

async function underLoad(target: Target): Promise<number[]> {
  const ending = new AbortController()
  const others = writeLightly(
    beside(target),
    { recordBytes: 1_000, bytesPerSecond: values.load * 1e6 },
    ending.signal,
  )
  const times = await latenciesOf(target).finally(() => ending.abort())
  await others
  return times
}

function figuresOf(times: readonly number[]): Figures {
  return { 'p50 ms': percentile(times, 0.5), 'p99 ms': percentile(times, 0.99) }
}

console.log(machineLine())
await withTargets({ brokers: values.brokers, partitions: 1 }, async targets => {
  const plain = targets.slice(0, 2)
  for (const target of plain)
    await createTopic(beside(target), { brokers: values.brokers, partitions: LOAD_PARTITIONS })
  // At the rate that is measured, Java would take an hour to get warm.
  const busily = (target: Target) =>
    Promise.all([
      latenciesOf(target, 500),
      writeLightly(
        beside(target),
        { recordBytes: 100, loneProducers: 16 },
        AbortSignal.timeout(1_000 * values.seconds),
      ),
    ])
  await inWarmTurns(plain, { rounds: 0 }, busily, () => ({}))
  printRuns('without load', targets, await inWarmTurns(targets, values, latenciesOf, figuresOf))
  printRuns(`beside ${values.load} MB/s`, plain, await inWarmTurns(plain, values, underLoad, figuresOf))

  const wide = plain.map(target => ({ ...target, topic: 'wide' }))
  for (const target of wide)
    await createTopic(target, { brokers: values.brokers, partitions: values.brokers * WIDE_PARTITIONS })
  for (const target of wide) await untilServed(target)
  await inWarmTurns(
    wide,
    { rounds: 0 },
    target => latenciesOf(target, 500),
    () => ({}),
  )
  printRuns(`${WIDE_PARTITIONS} partitions`, wide, await inWarmTurns(wide, values, latenciesOf, figuresOf))
})
