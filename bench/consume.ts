// How fast is a topic read from its start, beside Apache Kafka? npm run bench -- consume [--megabytes N] ...
//
// Kafka's own consumer (Java) reads what Kafka's own producer has written to both. The last row is the limit: from memory, the processor time
// that `sendfile` needs to send a file; from the disk, what dd reads. Needs Java 17, Maven and Python, and root for the disk.
import { runKafka } from './lib/kafka.ts'
import { cpuOf, inTurns, producedRate, type Target, withTargets } from './lib/kafka-targets.ts'
import { diskReadRate, forgetFiles, sendfileUs } from './lib/limits.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'

const values = benchOptions('consume', 'How fast is a topic read from its start, beside Apache Kafka?', {
  brokers: [3, 'of each, and copies of each record'],
  partitions: [100, 'of the topic'],
  bytes: [1_000, 'of a record'],
  megabytes: [200, 'in the topic'],
  rounds: [3, 'measurements of each; the median counts'],
})
const COUNT = Math.ceil((values.megabytes * 1e6) / values.bytes)

/** On a busy machine it takes long until the first record comes. */
const TIMEOUT_MS = 60_000

async function measure(target: Target): Promise<Figures> {
  const before = cpuOf(target)
  const told = await runKafka('org.apache.kafka.tools.ConsumerPerformance', [
    ...['--bootstrap-server', `127.0.0.1:${target.port}`, '--topic', target.topic],
    ...['--messages', String(COUNT), '--hide-header', '--timeout', String(TIMEOUT_MS)],
  ])
  // start, end, MB, MB/s, records, records/s, rebalance ms, fetch ms, fetch MB/s, fetch records/s
  const row = told.trim().split('\n').at(-1)!.split(', ').map(Number)
  if (row.length !== 10 || row[4]! < COUNT) throw new Error(`${target.topic} at ${target.port}: ${told}`)
  return { 'MB/s': row[8]!, 'server us/MB': (cpuOf(target) - before) / row[2]! }
}

console.log(machineLine())
await withTargets(values, async all => {
  // Reading does not depend on whether records were synced, so Kafka with sync is left out.
  const targets = all.slice(0, 2)
  for (const target of targets) await producedRate(target, { count: COUNT, bytes: values.bytes })
  const { folder } = targets[0]!

  const warm = await inTurns(targets, values.rounds, measure)
  printRuns('from memory', targets, warm, { sendfile: { 'server us/MB': sendfileUs(folder) } })
  if (process.getuid?.() !== 0)
    return console.log('\nfrom the disk: skipped, since only root can empty the cache')

  const cold = await inTurns(targets, values.rounds, target => {
    forgetFiles()
    return measure(target)
  })
  printRuns('from the disk', targets, cold, { dd: { 'MB/s': diskReadRate(folder) } })
})
