// How many records a second does a cluster take, beside Apache Kafka? npm run bench -- produce [--brokers N] [--bytes 100,1000] ...
//
// Both clusters have the same number of brokers, and a copy of each record on every broker. Kafka's own producer (Java) writes to them in
// turns, with acks=all. DMQ syncs before it acknowledges. Kafka does so only if it is told to: that is the third row. The last row is the limit
// of the disk: what dd writes to it, synced, shared by all copies. Needs Java 17 and Maven.
//
// The last table is about one client that waits for each acknowledgement. Its limit is one synced write and two round trips.
import { execFileSync } from 'node:child_process'
import { cpuOf, inTurns, producedRate, type Target, withTargets } from './lib/kafka-targets.ts'
import { diskWriteRate, syncedWriteMs } from './lib/limits.ts'
import { machineLine } from './lib/machine.ts'
import { acknowledgedMs } from './lib/one-by-one.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'

const values = benchOptions(
  'produce',
  'How many records a second does a cluster take, beside Apache Kafka?',
  {
    brokers: [3, 'of each, and copies of each record'],
    partitions: [100, 'of the topic'],
    bytes: [[100, 1_000, 1_000_000], 'of a record'],
    megabytes: [60, 'in each measurement'],
    rounds: [5, 'measurements of each; the median counts'],
  },
)

const ONE_BY_ONE = 1_000

async function measure(target: Target, bytes: number, megabytes: number): Promise<Figures> {
  // Kafka leaves its records in the page cache. The next target must not share the disk with them.
  execFileSync('sync')

  const count = Math.ceil((megabytes * 1e6) / bytes)
  const before = cpuOf(target)
  const rate = await producedRate(target, { count, bytes })
  return { 'records/s': rate, 'server us': (cpuOf(target) - before) / count }
}

async function oneByOne({ port, topic, folder }: Target): Promise<Figures> {
  const { ms, roundTripMs } = await acknowledgedMs(port, topic, ONE_BY_ONE)
  const limitMs = syncedWriteMs(folder) + 2 * roundTripMs
  return { 'p50 ms': ms, 'its limit': limitMs, 'ratio to its limit': ms / limitMs }
}

console.log(machineLine())
await withTargets(values, async targets => {
  for (const bytes of values.bytes) {
    const runs = await inTurns(targets, values.rounds, (target, round) =>
      measure(target, bytes, round === 0 ? 10 : values.megabytes),
    )
    const limit = (1e6 * diskWriteRate(targets[0]!.folder, 300)) / values.brokers / bytes
    printRuns(`${bytes} bytes`, targets, runs, { 'the disk': { 'records/s': limit } })
  }

  printRuns('one client', targets, await inTurns(targets, values.rounds, oneByOne))
})
