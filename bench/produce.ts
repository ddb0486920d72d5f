// How many records a second does a cluster take, beside Apache Kafka? npm run bench -- produce [--brokers N] [--bytes 100,1000] ...
//
// Both clusters have the same number of brokers, and a copy of each record on every broker. A light client writes to them in turns, with
// acks=all, when Kafka is warm. DMQ syncs before it acknowledges. Kafka does so only if it is told to. The limit of the disk is what dd
// writes to it, synced, shared by all copies. Needs Java 25, Maven, kcat, and about 70 GB of disk.
//
// Each rate stands twice: as acknowledged, and until the bytes are on the disk. A few seconds of Kafka fit into its page cache.
// The last table is about one client that waits for each acknowledgement. Its limit is one synced write and two round trips.

import { type Load, writeLightly } from '../test/harness/kafka/light-producer.ts'
import {
  BESIDE,
  inTurns,
  type Target,
  withDefaults,
  withNewTopics,
  withTargets,
} from './lib/kafka-targets.ts'
import { diskWriteRate, syncedWriteMs } from './lib/limits.ts'
import { machineLine } from './lib/machine.ts'
import { acknowledgedMs } from './lib/one-by-one.ts'
import { benchOptions } from './lib/options.ts'
import { REAL_PRODUCERS, type RealProducer } from './lib/real-producers.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { SECURE_TITLE } from './lib/secure-targets.ts'
import { percentile } from './lib/stats.ts'
import { type Cost, inWarmTurns, WARMING } from './lib/warm-turns.ts'

const values = benchOptions(
  'produce',
  'How many records a second does a cluster take, beside Apache Kafka?',
  {
    brokers: [3, 'of each, and copies of each record'],
    partitions: [48, 'of the topic'],
    bytes: [[100, 1_000, 1_000_000], 'of a record'],
    seconds: [3, 'of each measurement'],
    rounds: [3, 'measurements of each; the median counts'],
    records: [300_000, 'that a real client writes in each measurement'],
    only: ['', 'parts of the titles of the tables to print, with commas between them'],
    warming: WARMING,
    beside: BESIDE,
  },
)
const ONE_BY_ONE = 1_000

const isWanted = (title: string): boolean => values.only.split(',').some(part => title.includes(part))

function ratesOf(records: number, { seconds, flushSeconds, serverUs }: Cost): Figures {
  return {
    'records/s': records / seconds,
    'on the disk': records / (seconds + flushSeconds),
    'server us': serverUs / records,
  }
}

async function compare(title: string, targets: readonly Target[], load: Load): Promise<void> {
  const runs = await inWarmTurns(
    targets,
    values,
    target => writeLightly(target, load, AbortSignal.timeout(1_000 * values.seconds)),
    ({ records, waitsMs, outOfOrder }, cost) => ({
      ...ratesOf(records, cost),
      'p99 ms': percentile(waitsMs, 0.99),
      'disk bytes': cost.diskBytes / (values.brokers * records * load.recordBytes),
      'out of order': outOfOrder,
    }),
  )
  const limit = (1e6 * diskWriteRate(targets[0]!.folder, 200)) / values.brokers / load.recordBytes
  printRuns(title, targets, runs, load.loneProducers ? {} : { 'the disk': { 'records/s': limit } })
  // A median would hide them.
  if (runs.flat().some(run => run['out of order']! > 0)) throw new Error('batches were stored out of order')
}

async function compareReal(title: string, targets: readonly Target[], produce: RealProducer): Promise<void> {
  const runs = await inWarmTurns(
    targets,
    values,
    target => produce(target, values.records),
    (seconds, cost) => ratesOf(values.records, { ...cost, seconds }),
  )
  printRuns(title, targets, runs)
}

async function oneByOne({ port, topic, folder }: Target): Promise<Figures> {
  const { ms, roundTripMs } = await acknowledgedMs(port, topic, ONE_BY_ONE)
  const limitMs = syncedWriteMs(folder) + 2 * roundTripMs
  return { 'p50 ms': ms, 'its limit': limitMs, 'ratio to its limit': ms / limitMs }
}

console.log(machineLine())
const secure = `1 KB, with ${SECURE_TITLE}`
if (isWanted(SECURE_TITLE))
  await withTargets({ ...values, isSecure: true }, targets =>
    compare(secure, withDefaults(targets), { recordBytes: 1_000 }),
  )
await withTargets(values, async targets => {
  const plain = withDefaults(targets)
  const loads: [string, readonly Target[], Load][] = [
    ['64 producers of single records', plain, { recordBytes: 100, loneProducers: 64 }],
    ['2000 connections', plain, { recordBytes: 100, loneProducers: 2_000 }],
    ...values.bytes.map((recordBytes): [string, Target[], Load] => [
      `${recordBytes} bytes`,
      plain,
      { recordBytes },
    ]),
    ['1 KB, 3 producers', plain, { recordBytes: 1_000, producers: 3 }],
    ['1 KB, 12 producers', plain, { recordBytes: 1_000, producers: 12 }],
    ['1 KB, idempotent', targets, { recordBytes: 1_000, isIdempotent: true }],
  ]
  for (const [title, some, load] of loads)
    if (isWanted(title)) await withNewTopics(some, values, fresh => compare(title, fresh, load))
  for (const [title, produce] of Object.entries(REAL_PRODUCERS))
    if (isWanted(title)) await withNewTopics(plain, values, fresh => compareReal(title, fresh, produce))
  if (isWanted('one client'))
    printRuns('one client', targets, await inTurns(targets, values.rounds, oneByOne))
})
