import { DmqError } from 'dmq-wire/base/errors'
import { SCHEMAS_CONFIG, SCHEMAS_TOPIC } from '../../../src/shared/metadata/schemas-topic.ts'
import type { SchemaVersion } from '../../../src/shared/protocol/rest/registry-schemas.ts'
import type { Registry } from '../../../src/storage-node/registry/registry.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerMachine } from '../brokers/broker-machine.ts'
import type { Layer } from '../brokers/layer.ts'
import { COMPACTED } from '../brokers/operator.ts'
import { type BrokerPlan, NEWEST, withoutLoss } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { SchemaInvariants } from '../invariants/schemas.ts'
import { violated } from '../invariants/violation.ts'

const THINK_MS = 400
/** A process that has died never answers. */
const GIVE_UP_MS = 40_000
const PEACE_MS = 60_000

/** Each storage node is asked to register, delete and read schemas. The topic of the registry is moved and compacted meanwhile. */
export class SchemaChanges implements Layer {
  readonly #invariants = new SchemaInvariants()
  #run!: BrokerRun
  #made = 0
  #isStopped = false

  plan(plan: BrokerPlan): BrokerPlan {
    const controller = { ...plan.controller, foundingLevels: { 'metadata.version': NEWEST } }
    return withoutLoss({ ...plan, controller })
  }

  attach(run: BrokerRun): void {
    this.#run = run
  }

  async prepare(): Promise<void> {
    const { records } = this.#run
    await this.#run.createTopic(SCHEMAS_TOPIC, 1, { ...COMPACTED, ...SCHEMAS_CONFIG })
    records.spared = new Set([...records.spared, SCHEMAS_TOPIC])
  }

  start(): void {
    for (const machine of this.#run.world.machines)
      for (const step of [this.#keep, this.#throwAway, this.#read])
        this.#repeat(machine, step).catch(error => this.#run.witness.fail(error))
  }

  async #repeat(
    machine: BrokerMachine,
    step: (machine: BrokerMachine, chance: Chance) => Promise<unknown>,
  ): Promise<void> {
    for (const chance = this.#run.chance.fork(); !this.#isStopped;) {
      await new Promise<void>(resolve => this.#run.timeline.after(chance.exponential(THINK_MS), resolve))
      await step.call(this, machine, chance)
    }
  }

  /** All nodes add versions to the same few subjects. A new doc is always compatible. */
  async #keep(machine: BrokerMachine, chance: Chance): Promise<void> {
    const version = await this.#register(
      machine,
      `kept-${chance.between(1, 3)}`,
      chance.between(0, this.#made++),
    )
    if (version !== null) this.#invariants.registered(version, true)
  }

  /** The deleted schema often has the highest id. */
  async #throwAway(machine: BrokerMachine): Promise<void> {
    const subject = `passing-${this.#made}`
    const version = await this.#register(machine, subject, -++this.#made)
    if (version === null) return
    this.#invariants.registered(version, false)
    for (const permanent of [false, true])
      if (
        (await this.#ask(machine, registry => registry.change('deleteSubject', { subject, permanent }))) ===
        null
      )
        return
    this.#invariants.removed(subject)
    this.#run.coverage.add('subjectsRemoved')
  }

  async #register(machine: BrokerMachine, subject: string, doc: number): Promise<SchemaVersion | null> {
    const content = {
      schemaType: 'AVRO',
      schema: `{"type":"fixed","name":"F","doc":"${doc}","size":1}`,
    } as const
    const version = await this.#ask(machine, registry =>
      registry.register({ subject, content, normalize: false }),
    )
    if (version !== null) this.#run.coverage.add('schemasRegistered')
    return version
  }

  async #read(machine: BrokerMachine): Promise<boolean> {
    const isRead = await this.#ask(machine, async registry => {
      const check = this.#invariants.reads(machine.id)
      check((await registry.current()).subjects)
      return true
    })
    if (isRead) this.#run.coverage.add('registriesRead')
    return isRead === true
  }

  /** Null: there is no answer, or the registry cannot give one now. */
  #ask<T>({ process }: BrokerMachine, work: (registry: Registry) => Promise<T>): Promise<T | null> {
    const { promise, resolve, reject } = Promise.withResolvers<T | null>()
    if (process?.assembled == null) return Promise.resolve(null)
    const { life } = process
    const { registry } = process.assembled
    const failed = (error: unknown): void => {
      const code = error instanceof DmqError ? error.code : null
      if (code !== 'REGISTRY_UNAVAILABLE' && code !== 'COMMIT_TIMEOUT') return reject(error)
      this.#run.coverage.add(code === 'COMMIT_TIMEOUT' ? 'registrationsInDoubt' : 'registriesUnavailable')
      resolve(null)
    }
    const forget = life.onEnd(() => resolve(null))
    life.enter('call', () => work(registry).then(resolve, failed))
    this.#run.timeline.after(GIVE_UP_MS, () => resolve(null))
    return promise.finally(forget)
  }

  stopFaults(): void {
    this.#isStopped = true
  }

  async settle(): Promise<void> {
    const lacking = new Set(this.#run.world.machines)
    for (const machine of lacking)
      (async () => {
        const version = await this.#register(machine, `last-${machine.id}`, 0)
        if (version !== null && (await this.#read(machine))) lacking.delete(machine)
      })().catch(error => this.#run.witness.fail(error))
    for (
      const end = this.#run.timeline.now + PEACE_MS;
      lacking.size > 0;
      await this.#run.advance(this.#run.timeline.now + THINK_MS)
    )
      if (this.#run.timeline.now > end)
        violated('S4', `in peace, brokers ${Array.from(lacking, ({ id }) => id)} register no schema`)
  }
}
