// How long does a record take from its producer to its consumer, beside Apache Kafka? npm run bench -- latency [--records N] ...
//
// One record after the other, with acks=all, by Kafka's own tool (Java). DMQ has synced each record on all brokers before anybody reads
// it. Kafka has not, unless it is told to: that is the third row. Needs Java 17 and Maven.
//
// In the second table, others write records of 1 KB to another topic meanwhile: half as many as the slower cluster can take.
import { runKafka } from './lib/kafka.ts'
import { createTopic, inTurns, loadOn, producedRate, type Target, withTargets } from './lib/kafka-targets.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'

const values = benchOptions('latency', 'How long does a record take from its producer to its consumer?', {
  brokers: [3, 'of each, and copies of each record'],
  records: [2_000, 'in each measurement'],
  rounds: [3, 'measurements of each; the median counts'],
})
const LOAD_PARTITIONS = 100
const FULL_LOAD = { count: 60_000, bytes: 1_000 }

/** Kafka's tool must be the only writer of its topic. */
function beside(target: Target): Target {
  return { ...target, topic: 'load' }
}

/** Returns how many records a second the cluster takes when its code is warm. */
async function fullRate(target: Target): Promise<number> {
  await createTopic(beside(target), { brokers: values.brokers, partitions: LOAD_PARTITIONS })
  await producedRate(beside(target), FULL_LOAD)
  return producedRate(beside(target), FULL_LOAD)
}

async function underLoad(target: Target, round: number, rate: number): Promise<Figures> {
  const others = loadOn(beside(target), rate)
  try {
    return await latencyOf(target, round)
  } finally {
    others.kill('SIGKILL')
  }
}

async function latencyOf({ port, topic }: Target, round: number): Promise<Figures> {
  const records = String(round === 0 ? 500 : values.records)
  const args = [`127.0.0.1:${port}`, topic, records, 'all', '100']
  const told = await runKafka('org.apache.kafka.tools.EndToEndLatency', args)
  const mean = /Avg latency: ([\d.]+) ms/.exec(told)
  const percentiles = /50th = (\d+), 99th = (\d+)/.exec(told)
  if (mean === null || percentiles === null) throw new Error(`${topic} at ${port}: ${told}`)
  return { 'mean ms': Number(mean[1]), 'p50 ms': Number(percentiles[1]), 'p99 ms': Number(percentiles[2]) }
}

console.log(machineLine())
await withTargets({ brokers: values.brokers, partitions: 1 }, async targets => {
  printRuns('without load', targets, await inTurns(targets, values.rounds, latencyOf))

  const [ours, theirs] = targets as [Target, Target]
  const rate = Math.round(Math.min(await fullRate(ours), await fullRate(theirs)) / 2)
  const runs = await inTurns([ours, theirs], values.rounds, (target, round) => underLoad(target, round, rate))
  printRuns(`beside ${rate} records/s`, [ours, theirs], runs)
})
