import { countHosts, hostIdOf } from '../../../src/shared/base/hosts.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Layer } from '../brokers/layer.ts'
import { type BrokerPlan, NEWEST } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { violated } from '../invariants/violation.ts'

/** As many as the largest replication factor of the operator's topics. */
const HOSTS = 3

/** Each broker after the third joins the host of one of the first three. They still fail one by one, as their disks do. */
export class SharedHosts implements Layer {
  #run!: BrokerRun

  attach(run: BrokerRun): void {
    this.#run = run
  }

  plan(plan: BrokerPlan, chance: Chance): BrokerPlan {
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
  partitionChanged(image: Image, before: Partition | null, now: Partition): void {
    const move = now.reassignment
    if (before !== null && (before.reassignment !== null || move === null || move.cause === 'MANUAL')) return
    const [from, to] = [before?.replicas ?? [], move?.target ?? now.replicas]
    const brokersOf = (list: readonly number[]) => list.flatMap(brokerId => image.broker(brokerId) ?? [])
    const doubled = (list: readonly number[]): number => brokersOf(list).length - countHosts(brokersOf(list))
    if (doubled(to) > doubled(from))
      violated('B15', `the controller has put replicas on one host: ${from} to ${to}`)

    const hosts = brokersOf(from).map(hostIdOf)
    if (brokersOf(to).some(broker => !from.includes(broker.brokerId) && hosts.includes(hostIdOf(broker))))
      this.#run.coverage.add('movesWithinHost')
  }
}
