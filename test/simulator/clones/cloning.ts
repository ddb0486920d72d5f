import type { ForeignNode } from '../../../src/shared/base/foreign-nodes.ts'
import { isOfClone, nodeAt } from '../brokers/addresses.ts'
import type { Layer } from '../brokers/layer.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { Clone } from './clone.ts'

/** A copy of all volumes starts beside the cluster, and runs on to the end. All rules hold for the original, in its faults and in its peace. */
export class Cloning implements Layer {
  #run!: BrokerRun

  attach(run: BrokerRun): void {
    this.#run = run
  }

  start(): void {
    const run = this.#run
    const chance = run.chance.fork()
    run.timeline.after(chance.between(1_000, run.plan.chaosMs / 2), () => {
      run.trace.note(0, 'clone', () => 'all volumes are copied, and started at other addresses')
      new Clone({
        original: run.world,
        chance,
        servedOtherCluster: (brokerId, from, what) => run.servedOtherCluster(brokerId, from, what),
        topicDeleted: () => run.coverage.add('topicsDeletedInClone'),
      }).start()
    })
  }

  expectsRefusal(brokerId: number, stranger: ForeignNode): boolean {
    if (!isOfClone(nodeAt(stranger.url!).nodeId)) return false
    this.#run.trace.note(brokerId, 'refuses', () => JSON.stringify(stranger))
    this.#run.coverage.add(stranger.kind === 'metadata' ? 'clonedControllersRefused' : 'clonedBrokersRefused')
    return true
  }
}
