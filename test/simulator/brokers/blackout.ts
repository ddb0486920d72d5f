import { countOf } from '../../../src/shared/metadata/replication.ts'
import type { Chance } from '../../harness/chance.ts'
import { violated } from '../invariants/violation.ts'
import type { RunOptions } from '../run.ts'
import type { BrokerMachine } from './broker-machine.ts'
import { BrokerLiveness } from './liveness.ts'
import { type BrokerPlan, drawBrokerPlan, NEWEST } from './plan.ts'
import { BrokerRun } from './run.ts'

/** Ways in which one storage node does not come back as it was. */
export const FATES = [
  'never returns',
  'has an empty disk',
  'has a backup',
  'is removed, and has an empty disk',
] as const

export type Blackout = {
  /** Position of the node among the three. */
  readonly victim: number
  readonly fate: (typeof FATES)[number]
}

const BROKERS = 3
const WORK_MS = 2_000
const WAIT_MS = 60_000

/**
 * All storage nodes lose power at once under load, while the ISRs are full. They come back in any order, but one of them does not come back as it was.
 * Every partition must take records again, and no leader may lack a committed one.
 */
export class BlackoutRun extends BrokerRun {
  readonly #blackout: Blackout

  constructor(options: RunOptions, blackout: Blackout) {
    super({ ...options, brokers: BROKERS })
    this.#blackout = blackout
  }

  protected override drawBrokerPlan(chance: Chance, brokers: number): BrokerPlan {
    const plan = drawBrokerPlan(chance, brokers)
    const controller = { ...plan.controller, foundingLevels: { 'metadata.version': NEWEST } }
    return { ...plan, controller, allowsLoss: false, careful: true, minIsr: 2 }
  }

  protected override async phases(): Promise<void> {
    const { world, chance, timeline, records } = this
    await this.boot()
    await this.createTopic('t', 6)
    records.start()

    // A backup can be put back only when a newer process has been registered.
    const victim = world.machines[this.#blackout.victim]!
    await this.#workInSync()
    world.kill(victim)
    world.start(victim)
    await this.#workInSync()

    for (const machine of world.machines) world.losePower(machine)
    await this.#meetFate(victim)
    const returning = world.machines.filter(one => one !== victim || this.#blackout.fate !== 'never returns')
    for (const machine of returning)
      timeline.after(chance.exponential(world.plan.outageMs), () => world.start(machine))

    await this.#checkRecovery(returning)
  }

  async #workInSync(): Promise<void> {
    await this.advance(this.timeline.now + WORK_MS)
    await this.until(() => this.allInSync(), WAIT_MS, 'all replicas are in sync')
  }

  async #meetFate(victim: BrokerMachine): Promise<void> {
    const { fate } = this.#blackout
    if (fate === 'has a backup' && !victim.putBackDisk()) violated('simulator', 'there is no backup')
    if (fate === 'has an empty disk') victim.loseDisk()
    if (fate !== 'is removed, and has an empty disk') return

    victim.loseDisk()
    await this.until(() => this.operator.image?.isActive(victim.id) === false, WAIT_MS, 'it is fenced')
    await this.askUntil(
      'DELETE',
      `/brokers/${victim.id}?force=true`,
      undefined,
      image => image.broker(victim.id) === undefined,
    )
  }

  async #checkRecovery(returning: readonly BrokerMachine[]): Promise<void> {
    const { operator, records } = this
    const isBack = ({ id, process }: BrokerMachine): boolean =>
      process?.node?.serves === true && operator.image?.isActive(id) === true
    const haveLeaders = (): boolean => {
      const { image } = operator
      return image?.partitionsOf(image.topic('t')!).every(({ isr }) => countOf(isr) >= 2) === true
    }

    await this.until(
      () => returning.every(isBack) && haveLeaders(),
      WAIT_MS,
      'two replicas of each partition are in sync',
    )
    records.stopped = true
    await new BrokerLiveness(this).writesEverywhere()
  }
}
