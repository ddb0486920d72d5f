import type { Cluster } from '../harness/cluster.ts'
import { CONFLUENT } from '../harness/foreign-client.ts'
import { ask } from '../harness/http.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { kafkaPort } from '../harness/kafka-cluster.ts'
import { EVICTING } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { CANNOT_BOOT, startsWithTakenPid } from './boots.ts'
import { serversOf } from './copiers.ts'
import { type StrikeOptions, strike } from './faults.ts'
import { flood } from './flood.ts'
import { Following } from './following.ts'
import { leaderOf, PARTITIONS, partitionsOf, startWithTopics } from './partitions.ts'
import { PipelinedWriter } from './pipelined-writer.ts'
import type { Report } from './report.ts'
import { SoakedTier } from './tier.ts'

const TOPIC = 'soaked'

/** `clients`: producers with kafkajs, each with one record under way. One with librdkafka writes beside them. `losesPower`: a storage node that is killed loses what it has not synced. */
export type RecordsOptions = StrikeOptions & {
  readonly clients: number
  readonly losesPower: boolean
  readonly hasTiers?: boolean
}

/**
 * First a producer writes faster than the disks. Then idempotent producers write numbers with acks=all. Meanwhile storage nodes and controllers are killed, stopped, drained and wiped, and
 * partitions move. In the end every acknowledged record must be there, once and in order, and no other. The same holds for two copies that have followed.
 */
export async function records(options: RecordsOptions): Promise<Report> {
  const { seed, clients, losesPower, tell } = options
  await using tier = options.hasTiers ? await SoakedTier.start(seed, tell) : null
  await using cluster = await startWithTopics(
    { [TOPIC]: tier === null ? {} : EVICTING },
    losesPower,
    tier?.prepare,
  )
  if (losesPower && CANNOT_BOOT) tell(`nodes start with free process ids: it ${CANNOT_BOOT}`)
  const flooded = CONFLUENT.isInstalled() ? await flood(cluster) : []
  const kafka = await patientClient(cluster)
  const step = clients + 1
  const plain = Array.from({ length: clients }, (_, i) => {
    return new NumberWriter(kafka, { topic: TOPIC, partition: i % PARTITIONS, first: i, step })
  })
  await Promise.all(plain.map(writer => writer.start()))

  const numbers = { topic: TOPIC, first: clients, step }
  using pipelined = CONFLUENT.isInstalled() ? new PipelinedWriter(await serversOf(cluster), numbers) : null
  if (pipelined === null) tell('confluent-kafka is not installed for python3: only kafkajs writes')
  const writers = pipelined === null ? plain : [...plain, pipelined]

  await using following = await Following.start(cluster, TOPIC)
  const goOn = () => Promise.all(writers.map(writer => writer.more(20)))
  tier?.beginOutages()
  const faults = await strike({ cluster, topic: TOPIC }, goOn, options)
  await tier?.endOutages()
  await Promise.all(writers.map(writer => writer.stop()))

  tell('reading everything')
  const violations = [
    ...flooded,
    ...(pipelined?.failures ?? []),
    ...((await tier?.verdicts(cluster, TOPIC)) ?? []),
  ]
  let acknowledged: number[] = []
  for (const { id } of await partitionsOf(cluster, TOPIC)) {
    const expected = writers.map(writer => writer.acknowledgedIn(id))
    acknowledged = acknowledged.concat(...expected)
    violations.push(...(await verdicts(cluster, id, expected, step)), ...(await differences(cluster, id)))
  }
  violations.push(...(await following.finish(acknowledged)))
  const takenPids = startsWithTakenPid(cluster)
  return { figures: { seed, acknowledged: acknowledged.length, faults, takenPids }, violations }
}

/** Compares a partition with the numbers that each producer was acknowledged there. Producer i writes the numbers n with n % step === i. */
async function verdicts(
  cluster: Cluster,
  id: number,
  expected: readonly number[][],
  step: number,
): Promise<string[]> {
  const found = await readAll(await kafkaPort(cluster, await leaderOf(cluster, TOPIC, id)), TOPIC, id)
  return expected.flatMap((acknowledged, i) => {
    const own = found.filter(number => number % step === i)
    const first = own.findIndex((number, at) => number !== acknowledged[at])
    if (first < 0 && own.length === acknowledged.length) return []
    const around = (numbers: readonly number[]): number[] => numbers.slice(Math.max(0, first - 5), first + 5)
    return `${TOPIC}-${id}: ${acknowledged.length} records of producer ${i} were acknowledged, and ${own.length} are there; the first difference is at ${first}: ${around(own)} instead of ${around(acknowledged)}`
  })
}

/** Finds replicas that end at different offsets though nobody writes. */
async function differences(cluster: Cluster, partition: number): Promise<string[]> {
  const { replicas } = (await partitionsOf(cluster, TOPIC))[partition]!
  const nodes = cluster.storage.filter(({ entry }) => replicas.includes(entry.id))
  const path = `/api/v1/storage/partitions/${TOPIC}/${partition}`
  let ends: number[] = []
  const isSame = await until('all replicas end at the same offset', async () => {
    ends = await Promise.all(nodes.map(async ({ url }) => (await ask('GET', `${url}${path}`)).body.leo))
    return new Set(ends).size === 1
  }).catch(() => false)
  return isSame ? [] : [`${TOPIC}-${partition}: replicas ${replicas} end at ${ends}`]
}
