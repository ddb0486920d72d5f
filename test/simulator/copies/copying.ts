import { assert } from '../../../src/shared/base/assert.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Layer } from '../brokers/layer.ts'
import { COMPACTED } from '../brokers/operator.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { CHANGELOG } from '../clients/changelog.ts'
import { ClientsRun } from '../clients/run.ts'
import { OUTPUT } from '../clients/workload.ts'
import { excused } from '../excuses.ts'
import { violated } from '../invariants/violation.ts'
import { BusySource, LEDGER, LEDGER_PARTITIONS, TABLE } from './busy-source.ts'
import { Job, type JobPlan } from './job.ts'
import { Truth } from './truth.ts'

/** A cluster takes no more copies after a cut-over, so the next one goes to other names. */
const CUT_OVERS_MAX = 3
/** After the faults the source stays busy for this long: in a healthy cluster most commands get to their end. */
const CALM_MS = 10_000
const COMMANDS_MS = 300_000
const LOOK_EVERY_MS = 200

/**
 * `dmq copy` backs the cluster up into a folder, and copies its topics into the same cluster under other names. So every
 * fault strikes both ends.
 */
export class Copying implements Layer {
  readonly keepsWorking = true
  run!: ClientsRun
  truth!: Truth
  source!: BusySource
  readonly #jobs: Job[] = []
  #working = 0
  #isTroubled = true

  plan(plan: BrokerPlan): BrokerPlan {
    return { ...plan, hasListeners: true }
  }

  attach(run: BrokerRun): void {
    assert(run instanceof ClientsRun, 'a run with copies has clients')
    this.run = run
    this.truth = new Truth(run)
    this.source = new BusySource(this, run.chance.fork())
  }

  isCompacted(topic: string): boolean {
    return topic === TABLE || (topic === CHANGELOG && 'cleanup.policy' in this.run.clientPlan.changelog!)
  }

  async prepare(): Promise<void> {
    await this.run.createTopic(LEDGER, LEDGER_PARTITIONS)
    await this.run.createTopic(TABLE, 1, COMPACTED)
    // Their order is checked by the values of their records, which a copy would repeat.
    this.run.records.stopped = true
  }

  start(): void {
    const chance = this.run.chance.fork()
    const all = [LEDGER, TABLE, OUTPUT, ...(this.run.clientPlan.changelog === null ? [] : [CHANGELOG])]
    // The transactions of the other topics never rest before the peace, so only these two can be cut over early.
    const someTopics = (): string[] => chance.pick([all, all, [LEDGER, TABLE], [LEDGER]])
    const toCluster = Array.from({ length: CUT_OVERS_MAX }, (_, i): JobPlan => {
      const topics = someTopics()
      return { to: 'cluster', topics, renamed: new Map(topics.map(name => [name, `copy${i}.${name}`])) }
    })
    this.run.records.spared = new Set([
      ...this.run.records.spared,
      ...toCluster.flatMap(({ renamed }) => [...renamed.values()]),
    ])

    this.#start(this.source.run())
    this.#start(this.#copyInTrouble(toCluster, chance.fork()))
    this.#start(
      this.#copyInTrouble([{ to: 'folder', topics: someTopics(), renamed: new Map() }], chance.fork()),
    )
  }

  async #copyInTrouble(plans: readonly JobPlan[], chance: Chance): Promise<void> {
    for (const plan of plans) {
      if (!this.#isTroubled) return
      const job = new Job(this, chance.fork(), plan)
      this.#jobs.push(job)
      while (this.#isTroubled && !job.isOver) await job.runInTrouble()
    }
  }

  #start(work: Promise<void>): void {
    this.#working += 1
    work.then(
      () => (this.#working -= 1),
      error => this.run.witness.fail(error),
    )
  }

  async #untilDone(): Promise<void> {
    for (
      const end = this.run.timeline.now + COMMANDS_MS;
      this.#working > 0;
      await this.run.advance(this.run.timeline.now + LOOK_EVERY_MS)
    )
      if (this.run.timeline.now > end)
        violated('C4', `not within ${COMMANDS_MS} ms of peace: every command ends`)
  }

  /** A copy waits for drained brokers before it creates a topic, so that maintenance does not cost the topic a replica. */
  async #endDrains(): Promise<void> {
    for (const { id } of this.run.world.machines) {
      excused('drain-taken-back', this.run.operator.image?.broker(id)?.drain != null, id)
      await this.run.askUntil(
        'DELETE',
        `/brokers/${id}/drain`,
        undefined,
        image => image.broker(id)?.drain == null,
      )
    }
  }

  async calm(): Promise<void> {
    await this.#endDrains()
    // A metadata node whose clock is over five minutes off cannot pass a copy's requests on to the controller.
    for (const { clock } of this.run.world.cluster.machines) clock.correct()
    await this.run.advance(this.run.timeline.now + CALM_MS)
    this.#isTroubled = false
    this.source.stopped = true
  }

  async settle(): Promise<void> {
    await this.#untilDone()
    for (const job of this.#jobs) this.#start(job.runInPeace())
    await this.#untilDone()
  }
}
