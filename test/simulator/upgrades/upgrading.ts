import { OWN_WRITE } from '../../../src/metadata-node/controller/proposer.ts'
import { SERVED_FROM } from '../../../src/shared/metadata/features.ts'
import type { Layer } from '../brokers/layer.ts'
import { type BrokerPlan, NEWEST } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'

const AGAIN_MS = 500
const RAISE_MS = 60_000

/** The cluster is founded at the level of the last release, and gets the newest one amid the faults. */
export class Upgrading implements Layer {
  #run!: BrokerRun

  plan(plan: BrokerPlan): BrokerPlan {
    const foundingLevels = { 'metadata.version': SERVED_FROM }
    return { ...plan, controller: { ...plan.controller, foundingLevels } }
  }

  attach(run: BrokerRun): void {
    this.#run = run
  }

  start(): void {
    const { timeline, chance, plan, coverage } = this.#run
    timeline.after(chance.between(0, plan.chaosMs), () => {
      coverage.add('levelsRaisedInFaults')
      this.#raiseTo(NEWEST)
    })
  }

  calm(): Promise<void> {
    return this.#reached(NEWEST)
  }

  get #level(): number {
    return this.#run.operator.image?.cluster.features['metadata.version'] ?? 0
  }

  #raiseTo(level: number): void {
    if (this.#level >= level) return
    const { world, timeline } = this.#run
    const intent = { type: 'UpdateFeaturesCommand', levels: { 'metadata.version': level } } as const
    world.controller?.controller.dutiesOrNull?.proposer.submit(OWN_WRITE, () => intent).catch(() => {})
    timeline.after(AGAIN_MS, () => this.#raiseTo(level))
  }

  #reached(level: number): Promise<void> {
    return this.#run.until(() => this.#level >= level, RAISE_MS, `metadata.version is ${level}`)
  }
}
