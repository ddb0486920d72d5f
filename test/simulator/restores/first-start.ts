// The first start of a clone, with all that may be late, and an operator who does what `dmq explain` says.

import type { Finding } from '../../../src/metadata-node/insight/explain/finding.ts'
import { awaitsReplicas } from '../../../src/shared/metadata/recovery.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import type { RestoreInvariants } from '../invariants/restores.ts'
import { violated } from '../invariants/violation.ts'
import type { RestoredCluster } from './restored-cluster.ts'

const LATE_MS = 5_000
const LOOK_MS = 1_500
const LOOKS_MAX = 80

/** Starts the brokers. One may start late, and one without its volume, which is mounted later. */
export async function startBrokers(
  cluster: RestoredCluster,
  chance: Chance,
  { coverage }: BrokerRun,
): Promise<void> {
  const { world } = cluster
  const [first, second] = chance.shuffled(world.machines)
  const late = chance.happens(0.5) ? first : undefined
  const unmounted = chance.happens(0.5) ? second : undefined
  unmounted?.unmount()
  for (const machine of world.machines) if (machine !== late) world.start(machine)

  const mount = async (): Promise<void> => {
    if (unmounted === undefined) return
    world.kill(unmounted)
    unmounted.mount()
    world.start(unmounted)
    coverage.add('volumesMountedLate')
  }
  const restart = async (): Promise<void> =>
    cluster.restart(chance.pick(world.machines), { losesDisk: false })
  const steps = [mount, async () => late && world.start(late), restart, () => moveOne(cluster, chance)]
  for (const step of chance.shuffled(steps)) {
    await cluster.pass(chance.between(0, LATE_MS))
    await step()
  }
}

/** Begins to move a partition that may still wait for its longest log. */
async function moveOne(cluster: RestoredCluster, chance: Chance): Promise<void> {
  const image = cluster.image!
  if (image.topicCount === 0 || chance.happens(0.5)) return
  const topic = chance.pick(image.topicNames)
  const { replicas, reassignment } = image.partitionsOf(image.topic(topic)!)[0]!
  const spare = image
    .brokers()
    .find(({ brokerId }) => !replicas.includes(brokerId) && image.isActive(brokerId))
  if (spare === undefined || reassignment !== null) return
  const others = chance.shuffled(replicas.filter(id => image.broker(id) !== undefined)).slice(1)
  await cluster.ask('POST', '/reassignments', [
    { topic, partition: 0, replicas: [spare.brokerId, ...others] },
  ])
}

/** Waits until no partition waits any more. It gives up what `dmq explain` calls missing, and nothing else. */
export async function giveUpMissing(
  cluster: RestoredCluster,
  invariants: RestoreInvariants,
  run: BrokerRun,
): Promise<void> {
  for (let looks = 0; ; looks++) {
    await cluster.pass(LOOK_MS)
    const image = cluster.image!
    const waiting = image
      .partitionsWithoutLeader(Number.POSITIVE_INFINITY)
      .filter(({ partition }) => awaitsReplicas(image, partition))
    if (waiting.length === 0) return
    const { world } = cluster
    if (
      !world.machines.every(
        ({ id, process }) =>
          process?.node?.serves && process.node.brokerEpoch === image.broker(id)?.brokerEpoch,
      ) &&
      looks < LOOKS_MAX
    )
      continue

    for (const { topic, partition } of waiting) {
      const { findings } = await cluster.ask<{ findings: Finding[] }>(
        'GET',
        `/explain/partition/${topic.name}/${partition.id}`,
      )
      const { code, what, because } = findings[0]!
      const lacksVolume = because.some(one => one.code === 'DISK_MISSING')
      if (looks >= LOOKS_MAX)
        violated('R6', `a restored partition waits for ever: ${JSON.stringify(findings[0])}`)
      if (code !== 'RECORDS_MISSING' && !lacksVolume) continue
      run.trace.note(0, 'gives up', () => what)
      if (!lacksVolume) run.coverage.add('missingRecordsNamed')
      invariants.named(keyOf(partition), lacksVolume ? null : Number(/offsets? (\d+)/.exec(what)![1]))
      await cluster.ask('POST', '/elections', {
        type: 'UNCLEAN',
        partitions: [{ topic: topic.name, partition: partition.id }],
      })
    }
  }
}
