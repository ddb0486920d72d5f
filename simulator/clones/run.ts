import type { Stranger } from '../../src/shared/base/strangers.ts'
import { isOfClone, nodeAt } from '../brokers/addresses.ts'
import { BrokerRun } from '../brokers/run.ts'
import { Violation } from '../invariants/violation.ts'
import { type RunOptions, type RunResult, resultOf } from '../run.ts'
import { Clone } from './clone.ts'

/** Runs one seed in which a clone of the cluster starts beside it. */
export function runClonesSeed(options: RunOptions & { readonly brokers: number }): Promise<RunResult> {
  return resultOf(new ClonesRun(options), options.seed)
}

/** All rules hold for the original, in its faults and in its peace, while the clone runs on to the end. */
class ClonesRun extends BrokerRun {
  protected override async work(): Promise<void> {
    await super.work()
    const chance = this.chance.fork()
    this.timeline.after(chance.between(1_000, this.plan.chaosMs / 2), () => {
      this.trace.note(0, 'clone', () => 'all volumes are copied, and started at other addresses')
      new Clone({
        original: this.world,
        chance,
        servedOtherCluster: (brokerId, from, what) => this.servedOtherCluster(brokerId, from, what),
        topicDeleted: () => this.coverage.add('topicsDeletedInClone'),
      }).start()
    })
  }

  protected override servedOtherCluster(brokerId: number, from: number, what: string): void {
    // Anybody may ask which process runs.
    if (what.includes('/storage/status')) return
    const [whose, sender] = isOfClone(from) ? ['original', 'clone'] : ['clone', 'original']
    this.witness.fail(
      new Violation(
        'B16',
        `broker ${brokerId} of the ${whose} has served ${what} to a node of the ${sender}`,
      ),
    )
  }

  protected override refused(brokerId: number, stranger: Stranger): void {
    if (!isOfClone(nodeAt(stranger.url!).nodeId)) return super.refused(brokerId, stranger)
    this.trace.note(brokerId, 'refuses', () => JSON.stringify(stranger))
    this.coverage.add(stranger.kind === 'metadata' ? 'clonedControllersRefused' : 'clonedBrokersRefused')
  }
}
