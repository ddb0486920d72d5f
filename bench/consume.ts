// How fast is a topic read from its start, beside Apache Kafka? npm run bench -- consume [--megabytes N] ...
//
// Light clients read the topic again and again, when Kafka is warm. The last row is the limit: from memory, the processor time that
// `sendfile` needs to send a file; from the disk, what dd reads. Needs Java 25, Maven and Python, and root for the disk.

import { readLightly } from '../test/harness/kafka/light-consumer.ts'
import { writeLightly } from '../test/harness/kafka/light-producer.ts'
import { BESIDE, cpuOf, inTurns, type Target, withDefaults, withTargets } from './lib/kafka-targets.ts'
import { diskReadRate, forgetFiles, sendfileUs } from './lib/limits.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { SECURE_TITLE } from './lib/secure-targets.ts'
import { type Cost, inWarmTurns, WARMING } from './lib/warm-turns.ts'

const values = benchOptions('consume', 'How fast is a topic read from its start, beside Apache Kafka?', {
  brokers: [3, 'of each, and copies of each record'],
  partitions: [48, 'of the topic'],
  bytes: [1_000, 'of a record'],
  megabytes: [600, 'in the topic, at least'],
  readers: [4, 'that each read all of it'],
  seconds: [4, 'of each measurement, at least'],
  rounds: [3, 'measurements of each; the median counts'],
  warming: WARMING,
  beside: BESIDE,
  only: ['', 'tls or plain'],
})

async function fill(target: Target): Promise<void> {
  for (let records = 0; records * values.bytes < values.megabytes * 1e6;)
    records += (await writeLightly(target, { recordBytes: values.bytes }, AbortSignal.timeout(1_000))).records
}

async function readFromMemory(target: Target): Promise<number> {
  const ending = AbortSignal.timeout(1_000 * values.seconds)
  const readers = Array.from({ length: values.readers }, async () => {
    let bytes = 0
    while (!ending.aborted) bytes += await readLightly(target)
    return bytes
  })
  return (await Promise.all(readers)).reduce((sum, bytes) => sum + bytes)
}

function figuresOf(bytes: number, { seconds, serverUs }: Pick<Cost, 'seconds' | 'serverUs'>): Figures {
  return { 'MB/s': bytes / 1e6 / seconds, 'server us/MB': serverUs / (bytes / 1e6) }
}

console.log(machineLine())
if (values.only !== 'plain')
  await withTargets({ ...values, isSecure: true }, async all => {
    const targets = withDefaults(all)
    for (const target of targets) await fill(target)
    printRuns(
      `from memory, with ${SECURE_TITLE}`,
      targets,
      await inWarmTurns(targets, values, readFromMemory, figuresOf),
    )
  })
if (values.only !== 'tls')
  await withTargets(values, async all => {
    // Reading does not depend on whether records were synced, so Kafka with sync is left out.
    const targets = withDefaults(all)
    for (const target of targets) await fill(target)
    const { folder } = targets[0]!
    const warm = await inWarmTurns(targets, values, readFromMemory, figuresOf)
    printRuns('from memory', targets, warm, { sendfile: { 'server us/MB': sendfileUs(folder) } })
    if (process.getuid?.() !== 0)
      return console.log('\nfrom the disk: skipped, since only root can empty the cache')

    const cold = await inTurns(targets, values.rounds, async target => {
      forgetFiles()
      const [begun, before] = [performance.now(), cpuOf(target)]
      const bytes = await readLightly(target)
      return figuresOf(bytes, {
        seconds: (performance.now() - begun) / 1_000,
        serverUs: cpuOf(target) - before,
      })
    })
    printRuns('from the disk, one reader', targets, cold, { dd: { 'MB/s': diskReadRate(folder) } })
  })
