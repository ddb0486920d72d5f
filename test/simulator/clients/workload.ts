import type { KeyAndValue } from '../../../src/shared/protocol/kafka/records.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerWorld } from '../brokers/world.ts'
import { GroupInvariants } from '../invariants/groups.ts'
import { OffsetInvariants } from '../invariants/groups-offsets.ts'
import { OutputInvariants } from '../invariants/outputs.ts'
import type { Trace } from '../trace.ts'
import { CHANGELOG, changeOf } from './changelog.ts'
import { ClassicMember } from './classic-member.ts'
import { Committer } from './committer.ts'
import { Consumer, type Read, type Sink } from './consumer.ts'
import type { ClientCoverage } from './counters.ts'
import { KafkaClient } from './kafka-client.ts'
import type { Membership } from './membership.ts'
import { ClientNemesis } from './nemesis.ts'
import { type PartitionReader, readersOf } from './partition-reader.ts'
import { Pipeline } from './pipeline.ts'
import type { ClientPlan } from './plan.ts'
import { Seat } from './seat.ts'
import { SharedMember } from './shared-member.ts'
import { Writer } from './writer.ts'

export const INPUT = 'input'
export const OUTPUT = 'output'
const READERS = 'readers'
const PIPELINES = 'pipelines'

type PlaceInGroup = { readonly group: string; readonly number: number }
type SinkOf = (client: KafkaClient, chance: Chance) => Sink

export type ClientWorkloadParts = {
  readonly world: BrokerWorld
  readonly plan: ClientPlan
  readonly chance: Chance
  readonly coverage: ClientCoverage
  readonly trace: Trace
  readonly failed: (error: Error) => void
}

/** Clients that write, a group that reads, and a group that copies. Each client is a process that may die or fall silent. */
export class ClientWorkload {
  readonly #parts: ClientWorkloadParts
  readonly #groups = new GroupInvariants()
  readonly #offsets: OffsetInvariants
  readonly #writers: readonly Writer[]
  readonly #nemesis: ClientNemesis
  readonly outputs: OutputInvariants
  readonly readers: readonly Seat[]
  readonly pipelines: readonly Seat[]
  readonly watchers: readonly PartitionReader[]
  /** Values that the group has read. */
  readonly read = new Set<string>()
  #clients = 0
  #values = 0

  constructor(parts: ClientWorkloadParts) {
    this.#parts = parts
    const { world, chance, plan, coverage } = parts

    this.#offsets = new OffsetInvariants(this.#groups, () => coverage.add('commitsAnswered'))
    this.#writers = [
      ...Array.from({ length: plan.writers }, () =>
        this.#newWriter(INPUT, plan.inputs, value => ({ key: null, value: Buffer.from(String(value)) })),
      ),
      ...Array.from({ length: plan.changelog === null ? 0 : plan.changelogWriters }, () =>
        this.#newWriter(CHANGELOG, 1, changeOf),
      ),
    ]
    this.outputs = new OutputInvariants(coverage)

    this.readers = Array.from({ length: plan.readers }, (_, i) =>
      this.#newSeat({ group: READERS, number: i }, client => this.#committer(client)),
    )
    this.pipelines = Array.from({ length: plan.pipelines }, (_, i) =>
      this.#newSeat({ group: PIPELINES, number: i }, (client, chance) =>
        this.#pipeline(client, chance, `pipeline-${plan.keepsIds ? i : client.id}`),
      ),
    )
    this.watchers = readersOf(this.newClient(), OUTPUT, plan.outputs)
    const seats = [...this.readers, ...this.pipelines]

    this.#nemesis = new ClientNemesis({ world, chance: chance.fork(), plan, coverage, seats })
  }

  newClient(): KafkaClient {
    const { world, chance, trace } = this.#parts
    return new KafkaClient({ id: ++this.#clients, world, trace, chance: chance.fork() })
  }

  start(): void {
    for (const writer of this.#writers) this.#guard(writer.run())
    for (const seat of [...this.readers, ...this.pipelines]) seat.start()
    for (const watcher of this.watchers) this.#guard(this.#watch(watcher))
    this.#nemesis.start()
  }

  /** Ends the writes and the faults. */
  stop(): void {
    this.#nemesis.stopped = true
    for (const writer of this.#writers) writer.stopped = true
  }

  #newWriter(topic: string, partitions: number, recordOf: (value: number) => KeyAndValue): Writer {
    const { chance, plan } = this.#parts
    return new Writer({
      client: this.newClient(),
      chance: chance.fork(),
      topic,
      partitions,
      thinkMs: plan.thinkMs,
      record: () => recordOf(++this.#values),
    })
  }

  #newSeat(place: PlaceInGroup, sinkOf: SinkOf): Seat {
    const { world, chance, plan } = this.#parts
    return new Seat({
      timeline: world.cluster.timeline,
      chance: chance.fork(),
      absentMs: plan.absentMs,
      newClient: () => this.newClient(),
      work: client => this.#startMember(client, place, sinkOf),
    })
  }

  #startMember(client: KafkaClient, { group, number }: PlaceInGroup, sinkOf: SinkOf): Membership {
    const { plan } = this.#parts
    const instanceId = plan.isStatic ? `member-${number}` : null
    const chance = this.#parts.chance.fork()
    const where = { group, instanceId, topic: INPUT, partitions: plan.inputs }
    const parts = { ...where, client, invariants: this.#groups }

    const isClassic = chance.pick(plan.protocols) === 'classic'
    const member = isClassic ? new ClassicMember(parts, chance) : new SharedMember(parts, chance.uuid())

    const consumer = new Consumer({
      client,
      chance,
      member,
      group,
      topic: INPUT,
      sink: sinkOf(client, chance),
      offsets: this.#offsets,
      thinkMs: plan.thinkMs,
    })
    this.#guard(consumer.run())
    return member
  }

  #committer(client: KafkaClient): Committer {
    const done = (reads: readonly Read[]): void => {
      for (const { value } of reads.flatMap(({ records }) => records)) this.read.add(String(value))
    }
    return new Committer({ client, group: READERS, topic: INPUT, offsets: this.#offsets, done })
  }

  #pipeline(client: KafkaClient, chance: Chance, transactionalId: string): Pipeline {
    const { transactionMs: timeoutMs, hasEpochs, thinkMs, outputs, changelog } = this.#parts.plan
    return new Pipeline({
      client,
      chance,
      transactionalId,
      timeoutMs,
      hasEpochs,
      thinkMs,
      group: PIPELINES,
      input: INPUT,
      output: OUTPUT,
      outputPartitions: outputs,
      hasChangelog: changelog !== null,
      offsets: this.#offsets,
      outputs: this.outputs,
    })
  }

  /** Checks everything that is copied, as soon as a consumer could see it. */
  async #watch(reader: PartitionReader): Promise<never> {
    for (;;) for (const record of await reader.read()) this.outputs.read(record)
  }

  /** Reports at once what a client finds wrong. */
  #guard(running: Promise<void>): void {
    running.catch(this.#parts.failed)
  }
}
