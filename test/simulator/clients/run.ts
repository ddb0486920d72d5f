import {
  GROUPS_TOPIC,
  INTERNAL_PARTITIONS,
  TRANSACTIONS_TOPIC,
} from '../../../src/shared/metadata/internal-topics.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import type { Chance } from '../../harness/chance.ts'
import { BrokerLiveness } from '../brokers/liveness.ts'
import { type BrokerPlan, drawBrokerPlan, NEWEST, withoutLoss } from '../brokers/plan.ts'
import { BrokerRun, type BrokerRunOptions } from '../brokers/run.ts'
import type { StoredLog } from '../brokers/stored-log.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import type { CommittedRecords } from '../invariants/brokers-outcomes.ts'
import { checkAtRest, checkOutcomes } from '../invariants/brokers-outcomes.ts'
import type { Plan } from '../plan.ts'
import type { RunOptions } from '../run.ts'
import { CHANGELOG } from './changelog.ts'
import { ClientLiveness } from './liveness.ts'
import { type ClientPlan, drawClientPlan } from './plan.ts'
import { ClientWorkload, INPUT, OUTPUT } from './workload.ts'

/** High, because the internal topics have many partitions, most of them without a record. */
const MOVES_MAX = 30
const COMPARE_MS = 200
/** Time for replicas to ask each other about their last doubts. */
const REST_MS = 5_000
const SEGMENT_BYTES = 256 * 1024

/** The whole system, with clients that work in groups. Nothing that they were told may be lost, whatever fails. */
export class ClientsRun extends BrokerRun {
  readonly clientPlan: ClientPlan
  readonly clients: ClientWorkload

  constructor(options: BrokerRunOptions) {
    super(options)
    const { world, coverage, trace, witness } = this
    const chance = this.chance.fork()
    this.clientPlan = this.drawClientPlan(chance.fork())
    this.clients = new ClientWorkload({
      world,
      coverage,
      trace,
      plan: this.clientPlan,
      chance,
      failed: error => witness.fail(error),
    })
  }

  protected drawClientPlan(chance: Chance): ClientPlan {
    return drawClientPlan(chance)
  }

  /** One segment has room for all that happens to the internal topics when a broker is lost. */
  protected override drawPlan(chance: Chance, options: RunOptions): Plan {
    return { ...super.drawPlan(chance, options), segmentBytes: SEGMENT_BYTES }
  }

  protected override drawBrokerPlan(chance: Chance, brokers: number): BrokerPlan {
    const plan = drawBrokerPlan(chance, brokers)
    // Only controllers of newer levels give ids to producers.
    const foundingLevels = { 'metadata.version': NEWEST }
    const controller = { ...plan.controller, foundingLevels, movesMax: MOVES_MAX }
    return withoutLoss({ ...plan, controller })
  }

  protected override async work(): Promise<void> {
    this.trace.note(0, 'plan', () => JSON.stringify(this.clientPlan))
    await this.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    await this.createTopic(TRANSACTIONS_TOPIC, INTERNAL_PARTITIONS)
    await this.whileHealthy()
    await this.createTopic(INPUT, this.clientPlan.inputs)
    await this.createTopic(OUTPUT, this.clientPlan.outputs)
    const { changelog, hasPlainProducers } = this.clientPlan
    if (changelog !== null) await this.createTopic(CHANGELOG, 1, changelog)

    this.records.spared = new Set([...this.records.spared, ...this.operator.image!.topicNames])
    this.operator.start()
    this.clients.start()
    if (hasPlainProducers) this.records.start()
    this.#compareLater()
  }

  /** For scenarios that need the coordinators, and no other work or fault beside them. */
  protected async whileHealthy(): Promise<void> {}

  #compareLater(): void {
    this.timeline.after(COMPARE_MS, () => {
      this.#eachReplica(checkOutcomes)
      this.#compareLater()
    })
  }

  /** Calls back with each replica that transactions write to. */
  #eachReplica(check: (held: HostedPartition, log: StoredLog, committed: CommittedRecords) => void): void {
    for (const { process, logs } of this.world.machines)
      for (const held of process?.replicas ?? []) {
        const { name = '' } = process!.copy.image.topicById(held.topicId) ?? {}
        if (![OUTPUT, CHANGELOG].includes(name) || !held.hasLog || held.isTruncating) continue
        check(held, logs.get(keyOf(held))!, this.recordInvariants.committedOf(keyOf(held))!)
      }
  }

  /** False: something goes on writing when the clients have stopped. */
  protected get fallsSilent(): boolean {
    return true
  }

  protected override async peace(): Promise<void> {
    this.clients.stop()
    const liveness = new BrokerLiveness(this)
    await liveness.comeRight()
    await liveness.disksHeal()
    await new ClientLiveness(this).play()
    if (this.fallsSilent) await liveness.silence()
    await this.advance(this.timeline.now + REST_MS)
    this.#eachReplica((held, _, committed) => checkAtRest(held, committed))
    await liveness.nothingPilesUp()
  }
}
