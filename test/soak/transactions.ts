import type { GroupView } from '../../src/shared/protocol/rest/group-schemas.ts'
import type { Cluster } from '../harness/cluster.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { until } from '../harness/until.ts'
import { Copiers, committedIn, GROUP } from './copiers.ts'
import { type StrikeOptions, strike } from './faults.ts'
import { Following } from './following.ts'
import { Owners } from './owners.ts'
import { PARTITIONS, startWithTopics } from './partitions.ts'
import type { Report } from './report.ts'

const SOURCE = 'orders'
const TARGET = 'bills'
const LATEST = 'latest'
/** As in copier.py. */
const KEYS = 30
const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': 1_000,
  'delete.retention.ms': 1_000,
  'min.cleanable.dirty.ratio': 0.1,
}
/** Pause of the writers, which leaves time for the copiers. */
const PAUSE_MS = 20

/** `clients`: members of the group that copies. */
export type TransactionsOptions = StrikeOptions & { readonly clients: number }

/**
 * A group copies records from one topic into another, its offsets in the same transactions, and into a compacted one, while nodes fail. In the end a consumer of
 * committed records must find every record exactly once. No partition may have two owners in one generation of the group.
 */
export async function transactions(options: TransactionsOptions): Promise<Report> {
  const { seed, clients, tell } = options
  await using cluster = await startWithTopics({ [SOURCE]: {}, [TARGET]: {}, [LATEST]: COMPACTED })
  const writers = await startWriters(cluster)
  using copiers = await Copiers.start(cluster, clients, { source: SOURCE, target: TARGET, latest: LATEST })
  await using following = await Following.start(cluster, TARGET)
  const owners = new Owners()
  const allCopied = () => copied(cluster, copiers, writers, owners)
  const goOn = async () => {
    await Promise.all(writers.map(writer => writer.more(20)))
    await allCopied()
  }
  const faults = await strike({ cluster, topic: TARGET }, goOn, options)
  await Promise.all(writers.map(writer => writer.stop()))
  const offsets = await allCopied()
  await noneOpen(cluster)

  tell('reading everything')
  const ends = writers.map(({ acknowledged }) => acknowledged.length)
  const written = writers.flatMap(({ acknowledged }) => acknowledged)
  const latest = await committedIn(cluster, LATEST)
  const violations = [
    ...notLatest(written, latest),
    ...copiers.lost,
    ...owners.violations,
    ...notExactlyOnce(written, await committedIn(cluster, TARGET)),
    ...(await following.finish(written)),
    ...(`${offsets}` === `${ends}`
      ? []
      : [`the group has committed ${offsets}, and ${SOURCE} ends at ${ends}`]),
  ]
  const figures = {
    seed,
    copied: written.length,
    compacted: written.length - latest.length,
    failures: copiers.failures.length,
    faults,
  }
  return { figures, violations }
}

/** Starts one writer for each partition. */
async function startWriters(cluster: Cluster): Promise<readonly NumberWriter[]> {
  const kafka = await patientClient(cluster)
  const writers = Array.from({ length: PARTITIONS }, (_, partition) => {
    const numbers = { first: partition, step: PARTITIONS, pauseMs: PAUSE_MS }
    return new NumberWriter(kafka, { topic: SOURCE, partition, ...numbers })
  })
  await Promise.all(writers.map(writer => writer.start()))
  return writers
}

/** Waits until the group has committed what is acknowledged now. Returns its offset in each partition. */
async function copied(
  cluster: Cluster,
  copiers: Copiers,
  writers: readonly NumberWriter[],
  owners: Owners,
): Promise<readonly number[]> {
  const ends = writers.map(({ acknowledged }) => acknowledged.length)
  let offsets: number[] = []
  await until(
    () => `the group has committed ${ends}: ${offsets}; ${copiers.failures.slice(-10).join('; ')}`,
    async () => {
      const group = (await cluster.read(`/consumer-groups/${GROUP}`)).body as GroupView
      owners.see(group)
      const found = new Map(group.offsets.map(({ partition, offset }) => [partition, offset]))
      offsets = ends.map((_, partition) => found.get(partition) ?? 0)
      return ends.every((end, partition) => offsets[partition]! >= end)
    },
  )
  return offsets
}

/** Waits until no transaction is open: every decision has reached every partition. */
async function noneOpen(cluster: Cluster): Promise<void> {
  await until('no transaction is open', async () => {
    const { transactions } = (await cluster.read('/transactions')).body
    return transactions.every(({ startedAt }: { startedAt: number | null }) => startedAt === null)
  })
}

/** Returns how the copies differ from what was written. */
export function notExactlyOnce(written: readonly number[], copied: readonly number[]): string[] {
  const found = new Set(copied)
  const known = new Set(written)
  const missing = written.filter(number => !found.has(number))
  const more = copied.filter(number => !known.delete(number))
  return [
    ...(missing.length === 0 ? [] : [`${missing.length} records are not copied, as ${missing[0]}`]),
    ...(more.length === 0 ? [] : [`${more.length} copies are too many, as of ${more[0]}`]),
  ]
}

/** Returns how a compacted topic differs from what was written: it must end with the newest number of each key, and show no aborted one. */
export function notLatest(written: readonly number[], shown: readonly number[]): string[] {
  const byKey = (numbers: readonly number[]) => new Map(numbers.map(number => [number % KEYS, number]))
  const found = byKey(shown)
  const wrong = [...byKey(written)].filter(([key, number]) => found.get(key) !== number)
  return [
    ...(shown.some(number => number < 0) ? [`${LATEST} shows an aborted record`] : []),
    ...wrong.map(
      ([key, number]) => `${LATEST} has ${found.get(key)} for key ${key}, and ${number} is the newest`,
    ),
  ]
}
