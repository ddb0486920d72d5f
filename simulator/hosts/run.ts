import type { Chance } from '../../harness/chance.ts'
import { countHosts, hostIdOf } from '../../src/shared/base/hosts.ts'
import type { Image } from '../../src/shared/metadata/image.ts'
import type { Partition } from '../../src/shared/metadata/table/partition-table.ts'
import { type BrokerPlan, drawBrokerPlan, NEWEST } from '../brokers/plan.ts'
import { BrokerRun } from '../brokers/run.ts'
import { violated } from '../invariants/violation.ts'
import { type RunOptions, type RunResult, resultOf } from '../run.ts'

/** As many as the largest replication factor of the operator's topics. */
const HOSTS = 3

/** Runs one seed with storage nodes that share hosts. */
export function runHostsSeed(options: RunOptions & { readonly brokers: number }): Promise<RunResult> {
  return resultOf(new HostsRun(options), options.seed)
}

/** Each broker after the third joins the host of one of the first three. They still fail one by one, as their disks do. */
class HostsRun extends BrokerRun {
  protected override drawBrokerPlan(chance: Chance, count: number): BrokerPlan {
    const plan = drawBrokerPlan(chance, count)
    const brokers = plan.brokers.map((broker, i) => {
      const { id: hostId, rack } = i < HOSTS ? broker : chance.pick(plan.brokers.slice(0, HOSTS))
      return { id: broker.id, rack, hostId }
    })
    return {
      ...plan,
      brokers,
      controller: { ...plan.controller, foundingLevels: { 'metadata.version': NEWEST } },
    }
  }

  /** Judges new partitions and the moves that the controller begins. An operator's own lists may share hosts. */
  protected override partitionChanged(image: Image, before: Partition | null, now: Partition): void {
    const move = now.reassignment
    if (before !== null && (before.reassignment !== null || move === null || move.cause === 'MANUAL')) return
    const [from, to] = [before?.replicas ?? [], move?.target ?? now.replicas]
    const brokersOf = (list: readonly number[]) => list.flatMap(brokerId => image.broker(brokerId) ?? [])
    const doubled = (list: readonly number[]): number => brokersOf(list).length - countHosts(brokersOf(list))
    if (doubled(to) > doubled(from))
      violated('B15', `the controller has put replicas on one host: ${from} to ${to}`)

    const hosts = brokersOf(from).map(hostIdOf)
    if (brokersOf(to).some(broker => !from.includes(broker.brokerId) && hosts.includes(hostIdOf(broker))))
      this.coverage.add('movesWithinHost')
  }
}
