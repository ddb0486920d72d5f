import { countOf } from '../../../src/shared/metadata/replication.ts'
import type { Chance } from '../../harness/chance.ts'
import { excused } from '../excuses.ts'
import type { RestoreInvariants } from '../invariants/restores.ts'
import { violated } from '../invariants/violation.ts'
import type { RestoredCluster } from './restored-cluster.ts'
import type { Snapshots } from './snapshot.ts'
import { ORIGINAL, PLAIN_TWIN, readTwin, TIERED_TWIN, TWINS, TwinWriter } from './twins.ts'

const UPLOAD_MS = 3_000

type Restore = {
  readonly cluster: RestoredCluster
  readonly chance: Chance
  readonly name: string
  readonly snapshots: Snapshots
  readonly invariants: RestoreInvariants
  /** True if all volumes were copied at the same moment. */
  readonly isOneInstant: boolean
  /** Further topics that have to outlast the loss of a disk. */
  readonly kept: readonly string[]
}

/** Goes on with the transactions of the twins in a clone, through a restart, and reads both from their start. */
export async function checkTwins({
  cluster,
  chance,
  name,
  snapshots,
  invariants,
  isOneInstant,
  kept,
}: Restore): Promise<void> {
  const writer = new TwinWriter(cluster.newClient(), chance.fork(), name)
  const write = (count: number): Promise<void> => {
    const end = writer.committed.length + count
    return cluster.finish(
      writer.writeUntil(() => writer.committed.length >= end),
      'the twins take records',
    )
  }
  await write(chance.pick([1, 20]))
  excused('last-copy-spared', !areInSync(cluster, [...TWINS, ...kept]))
  await cluster.until(() => areInSync(cluster, [...TWINS, ...kept]), 'the replicas of the twins are in sync')
  cluster.restart(chance.pick(cluster.world.machines), { losesDisk: chance.happens(0.5) })
  await write(5)
  await cluster.pass(UPLOAD_MS)
  await cluster.until(() => areInSync(cluster, TWINS), 'the restarted broker is in sync')

  const read = (topic: string): Promise<string[]> =>
    cluster.finish(readTwin(cluster.newClient(), topic, writer.committed.at(-1)!), `${topic} is read`)
  const twins = [await read(TIERED_TWIN), await read(PLAIN_TWIN)] as const
  if (isOneInstant) checkEqual(...twins, invariants)
  for (const values of twins) checkTwin(values, snapshots, invariants, { name, committed: writer.committed })
}

function areInSync({ image, world }: RestoredCluster, topics: readonly string[]): boolean {
  const partitions = topics
    .flatMap(name => image?.topic(name) ?? [])
    .flatMap(topic => image!.partitionsOf(topic))
  const isRegistered = world.machines.every(
    ({ id, process }) => process?.node?.brokerEpoch === image?.broker(id)?.brokerEpoch,
  )
  return (
    image !== null &&
    isRegistered &&
    partitions.every(({ isr, replicas }) => countOf(isr) === replicas.length)
  )
}

/** Snapshots of one instant tear no transaction. */
function checkEqual(
  tiered: readonly string[],
  plain: readonly string[],
  { hasMoreThanDisks }: RestoreInvariants,
): void {
  const at = (tiered.length > plain.length ? tiered : plain).findIndex((_, i) => tiered[i] !== plain[i])
  if (at >= 0 && !excused('twin-has-later-values', hasMoreThanDisks, at))
    violated(
      'R6',
      `record ${at} of a restored tiered topic is ${tiered[at]}, and that of its twin ${plain[at]}`,
    )
}

function checkTwin(
  values: readonly string[],
  snapshots: Snapshots,
  { isWhole, hasMoreThanDisks }: RestoreInvariants,
  own: { readonly name: string; readonly committed: readonly string[] },
): void {
  const isLacking = (value: string): boolean => !values.includes(value)
  const lost =
    snapshots.committed.find(value => isLacking(value) && !excused('twin-lacks-value', !isWhole, own.name)) ??
    own.committed.find(isLacking)
  if (lost !== undefined) violated('R6', `a restored twin lacks ${lost}`)
  for (const value of values) {
    const [writer, number] = value.split(' ')
    const isOfSnapshot =
      writer === ORIGINAL &&
      (Number(number) < snapshots.nextNumber || excused('twin-has-later-values', hasMoreThanDisks, own.name))
    if (writer !== own.name && !isOfSnapshot)
      violated('R6', `a restored twin has ${value}, which is from after the snapshots`)
  }
}
