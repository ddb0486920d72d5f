// What does the check of produced batches cost? npm run bench -- batch-check [--brokers N] ...
//
// A light client writes batches of 16 KB of JSON to a topic of DMQ that checks them, to one that leaves compressed batches closed, and to
// Apache Kafka, which always checks. Each table also has the time of the check alone. Needs Java 25 and Maven.

import { BatchScan, Turn } from '../src/shared/protocol/kafka/batch-content.ts'
import { CODECS } from '../src/shared/protocol/kafka/compression.ts'
import { batchFor, type Load, writeLightly } from '../test/harness/kafka/light-producer.ts'
import {
  BESIDE,
  createTopic,
  type Target,
  withDefaults,
  withNewTopics,
  withTargets,
} from './lib/kafka-targets.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { printRuns } from './lib/rows.ts'
import { inWarmTurns, WARMING } from './lib/warm-turns.ts'

const values = benchOptions('batch-check', 'What does the check of produced batches cost?', {
  brokers: [1, 'of each, and copies of each record'],
  partitions: [48, 'of the topic'],
  producers: [3, 'each with five requests under way'],
  bytes: [1_000, 'of a record'],
  seconds: [2, 'of each measurement'],
  rounds: [3, 'measurements of each; the median counts'],
  only: ['', 'titles of the tables to print, with commas between them'],
  warming: WARMING,
  beside: BESIDE,
})
const SCANS = 5_000

const isWanted = (title: string): boolean => values.only === '' || values.only.split(',').includes(title)

/** Microseconds of processor time for each record. */
async function scanUs(load: Load): Promise<number> {
  const batch = await batchFor(load, null)
  let records = 0
  const scanAll = async (): Promise<void> => {
    for (let i = 0; i < SCANS; i++) await new BatchScan(batch, () => records++).finish(new Turn(), () => {})
  }
  await scanAll()
  const [before, warming] = [process.cpuUsage(), records]
  await scanAll()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / (records - warming)
}

async function compare(title: string, targets: readonly Target[], load: Load): Promise<void> {
  const runs = await inWarmTurns(
    targets,
    values,
    target =>
      writeLightly(
        target,
        { ...load, producers: values.producers },
        AbortSignal.timeout(1_000 * values.seconds),
      ),
    ({ records }, { seconds, flushSeconds, serverUs }) => ({
      'records/s': records / seconds,
      'on the disk': records / (seconds + flushSeconds),
      'server us': serverUs / records,
    }),
  )
  printRuns(title, targets, runs, { 'the check alone': { 'server us': await scanUs(load) } })
}

console.log(machineLine())
await withTargets(values, async all => {
  const [ours, ...peers] = withDefaults(all) as [Target, ...Target[]]
  const unchecked = { ...ours, name: 'DMQ, unchecked', topic: 'unchecked' }
  await createTopic(unchecked, values, { 'dmq.validate.compressed.batches': 'false' })
  const loadOf = (codec: number): Load => ({ recordBytes: values.bytes, codec })
  for (const name of ['lz4', 'zstd'] as const)
    if (isWanted(name)) await compare(name, [ours, unchecked, ...peers], loadOf(CODECS[name]))
  // Compaction would take its share of the processor from some rounds only.
  const compacted = { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '86400000' }
  if (isWanted('compacted'))
    await withNewTopics(
      [ours, ...peers],
      values,
      fresh => compare('compacted, with zstd', fresh, loadOf(CODECS.zstd)),
      compacted,
    )
  if (isWanted('uncompressed')) await compare('uncompressed', [ours, ...peers], loadOf(CODECS.uncompressed))
})
