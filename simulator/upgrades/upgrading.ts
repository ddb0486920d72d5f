import { OWN_WRITE } from '../../src/metadata-node/controller/proposer.ts'
import { PRODUCER_IDS_ARE_UNIQUE } from '../../src/shared/metadata/features.ts'
import { isUniqueProducerId } from '../../src/shared/metadata/producer-id-ranges.ts'
import type { Layer } from '../brokers/layer.ts'
import { type BrokerPlan, NEWEST } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { violated } from '../invariants/violation.ts'

/** Time for all brokers to get producer ids from the controller. */
const STOCK_MS = 3_000
const AGAIN_MS = 500
const RAISE_MS = 60_000

/**
 * The cluster is founded below the level of unique producer ids, and raised to it before any work: the other features need that level.
 * It gets the newest level amid the faults.
 */
export class Upgrading implements Layer {
  #run!: BrokerRun

  plan(plan: BrokerPlan): BrokerPlan {
    const foundingLevels = { 'metadata.version': PRODUCER_IDS_ARE_UNIQUE - 1 }
    return { ...plan, controller: { ...plan.controller, foundingLevels } }
  }

  attach(run: BrokerRun): void {
    this.#run = run
  }

  async prepare(): Promise<void> {
    const run = this.#run
    await run.advance(run.timeline.now + STOCK_MS)
    this.#raiseTo(PRODUCER_IDS_ARE_UNIQUE)
    await this.#reached(PRODUCER_IDS_ARE_UNIQUE)
    await run.advance(run.timeline.now + STOCK_MS)
    for (const { id, process } of run.world.machines) {
      const given = process!.assembled!.coordinators.producerIds.next()
      given
        .then(producerId => {
          if (producerId !== null && !isUniqueProducerId(producerId))
            violated(
              'B17',
              `broker ${id} gives out the producer id ${producerId}, which another cluster may have too`,
            )
          run.coverage.add('producerIdsExchanged')
        })
        .catch(error => run.witness.fail(error))
    }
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
