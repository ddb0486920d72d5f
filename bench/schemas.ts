// Does the schema registry stay fast when it is large, and what does validation cost? npm run bench -- schemas [--schemas N] ...

import assert from 'node:assert/strict'
import { withSchemaId } from '../src/shared/schemas/wire.ts'
import { recordOf } from '../src/storage-node/registry/stored.ts'
import type { Cluster } from '../test/harness/cluster.ts'
import { produce } from '../test/harness/console/scene.ts'
import { ask } from '../test/harness/http.ts'
import { writeLightly } from '../test/harness/kafka/light-producer.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../test/harness/kafka-cluster.ts'
import { until } from '../test/harness/until.ts'
import { cpuSeconds, machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'

const values = benchOptions(
  'schemas',
  'Does the schema registry stay fast when it is large, and what does validation cost?',
  {
    schemas: [10_000, 'in the large registry'],
    seconds: [2, 'of each measurement'],
    rounds: [5, 'measurements of each; the median counts'],
  },
)
const SMALL = 10
const LOOK_UPS = 2_000
const RECORD_BYTES = 1_000

/** Fills the topic as another registry would have: a subject of about 1 KB for each id. */
async function clusterWith(count: number): Promise<Cluster> {
  const cluster = await startKafkaCluster(1)
  await createTopic(cluster, '_schemas', { config: { 'cleanup.policy': 'compact' } })
  const fields = Array.from({ length: 20 }, (_, i) => ({
    name: `field${i}`,
    type: ['null', 'string'],
    default: null,
  }))
  const records = Array.from({ length: count }, (_, i) => {
    const [subject, schema] = [`t${i}-value`, JSON.stringify({ type: 'record', name: `R${i}`, fields })]
    return recordOf({
      type: 'SCHEMA',
      subject,
      version: 1,
      value: { subject, version: 1, id: i + 1, guid: `${i}`, schemaType: 'AVRO', schema },
    })
  })
  for (let at = 0; at < count; at += 500) await produce(cluster, '_schemas', records.slice(at, at + 500))
  return cluster
}

async function startAndLookUp(cluster: Cluster, count: number): Promise<Figures> {
  const node = cluster.storage[0]!
  const isServed = async (id: number): Promise<boolean> =>
    (await ask('GET', `${node.url}/schemas/ids/${id}`)).status === 200
  await node.end('SIGTERM')
  const startedAt = performance.now()
  node.start()
  await until('the last schema is served', () => isServed(count))
  const startMs = performance.now() - startedAt
  const lookUps = async (): Promise<number> => {
    const began = performance.now()
    for (let i = 0; i < LOOK_UPS; i++) assert.ok(await isServed(1 + ((i * 7919) % count)))
    return (1_000 * (performance.now() - began)) / LOOK_UPS
  }
  await lookUps()
  return { 'us for a look-up by id': await lookUps(), 'ms from the start of the process': startMs }
}

/** Takes turns. The first round only warms up. */
async function inTurns(measures: readonly (() => Promise<Figures>)[]): Promise<Figures[][]> {
  const runs = measures.map((): Figures[] => [])
  for (let round = 0; round <= values.rounds; round++)
    for (const [i, measure] of measures.entries()) runs[i]!.push(await measure())
  return runs.map(run => run.slice(1))
}

console.log(machineLine())
await using large = await clusterWith(values.schemas)
await using small = await clusterWith(SMALL)
const starts = await inTurns([
  () => startAndLookUp(large, values.schemas),
  () => startAndLookUp(small, SMALL),
])
printRuns(
  'a storage node starts',
  [{ name: `${values.schemas} schemas` }, { name: `${SMALL} schemas` }],
  starts,
)

const port = await kafkaPort(large)
await createTopic(large, 't0', { numPartitions: 48, config: { 'confluent.value.schema.validation': 'true' } })
await createTopic(large, 't1', { numPartitions: 48 })
const load = { recordBytes: RECORD_BYTES, valueStart: withSchemaId(1, Buffer.of()) }
const write = (topic: string) => async (): Promise<Figures> => {
  const cpu = (): number => cpuSeconds(large.storage[0]!.pid)
  const [began, before] = [performance.now(), cpu()]
  const { records } = await writeLightly({ port, topic }, load, AbortSignal.timeout(1_000 * values.seconds))
  return {
    'records/s': (1_000 * records) / (performance.now() - began),
    'CPU us': (1e6 * (cpu() - before)) / records,
  }
}
printRuns(
  '1 KB records, uncompressed',
  [{ name: 'validated' }, { name: 'not validated' }],
  await inTurns([write('t0'), write('t1')]),
)
