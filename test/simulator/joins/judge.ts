import { decodeEnvelope } from '../../../src/metadata-node/consensus/message-codec.ts'
import type { HardState } from '../../../src/metadata-node/raft/entry.ts'
import type { Refusal } from '../../../src/metadata-node/raft/output.ts'
import type { Configuration, Voter } from '../../../src/metadata-node/raft/voters.ts'
import { VOTERS_JOIN_BY_THEMSELVES } from '../../../src/shared/metadata/features.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Machine } from '../cluster/machine.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import type { DurableLog } from '../invariants/durable-log.ts'
import { Violation } from '../invariants/violation.ts'
import { Witness, type WitnessParts } from '../witness.ts'
import type { Endpoint } from '../world/virtual-network.ts'

/** The coarsest clock of a machine. */
const TICK_MS = 10

export type JudgeParts = WitnessParts & {
  readonly cluster: () => Cluster
  /** Returns whether the operator has asked for this disk as a member. */
  readonly wasAskedFor: (uuid: string) => boolean
  /** Does what a server does with a disk that the cluster has left behind. */
  readonly setAside: (machine: Machine) => void
}

const allOf = ({ voters, outgoing, learners }: Configuration): Voter[] => [
  ...voters,
  ...(outgoing ?? []),
  ...learners,
]
const has = (members: readonly Voter[], { uuid }: Pick<Voter, 'uuid'>): boolean =>
  members.some(one => one.uuid === uuid)

/**
 * Judges what controllers do by themselves:
 *
 * - J1: a disk loses its place only after the set silence, and only at the feature level.
 * - J2: a node that the operator has removed, and a disk that has left, return only when the operator asks.
 * - J3: no disk is set aside while it votes.
 * - J4: there is one cluster.
 */
export class JoinJudge extends Witness {
  readonly #parts: JudgeParts
  /** When each process has last heard each disk, by its own clock. */
  readonly #heardAt = new WeakMap<MetadataProcess, Map<string, number>>()
  readonly #configurations = new WeakMap<MetadataProcess, Configuration | null>()
  readonly #leftDisks = new Set<string>()
  readonly #removedIds = new Set<number>()
  #clusterId: string | null = null

  constructor(parts: JudgeParts) {
    super(parts)
    this.#parts = parts
  }

  override arrives(from: number, to: Endpoint, bytes: Buffer): void {
    super.arrives(from, to, bytes)
    const process = to as MetadataProcess
    const { message, fromUuid, toUuid, clusterId } = decodeEnvelope(bytes)
    const isHeard = message.type === 'joinRequest' || toUuid === process.machine.drive.uuid
    const members = process.node?.consensus.configuration
    if (
      !isHeard ||
      clusterId === null ||
      message.type === 'joinReply' ||
      !members ||
      !has(allOf(members), { uuid: fromUuid })
    )
      return
    const heard = this.#heardAt.get(process) ?? new Map<string, number>()
    this.#heardAt.set(process, heard.set(fromUuid, process.clock.monotonic()))
  }

  /** Looks at a process that something has reached. A leader takes its step before it hears more. */
  override reached(process: MetadataProcess): void {
    super.reached(process)
    const now = process.node?.consensus.configuration ?? null
    const before = this.#configurations.get(process) ?? null
    if (now === before) return
    this.#configurations.set(process, now)
    if (now !== null && before !== null && process.node!.consensus.status().role === 'LEADER')
      this.#appended(process, before, now)
  }

  #appended(process: MetadataProcess, before: Configuration, now: Configuration): void {
    const { cluster, wasAskedFor } = this.#parts
    const risen = [
      ...now.learners.filter(one => !has(allOf(before), one)),
      ...now.voters.filter(one => !has(before.voters, one)),
    ]
    for (const { id, uuid } of risen.filter(one => !wasAskedFor(one.uuid))) {
      if (process.node!.metadata.image.cluster.features['metadata.version']! < VOTERS_JOIN_BY_THEMSELVES)
        this.fail(new Violation('J1', `node ${process.nodeId} admits ${uuid} below the feature level`))
      const old = before.voters.find(voter => voter.id === id)
      const silentMs =
        process.clock.monotonic() -
        (this.#heardAt.get(process)?.get(old?.uuid ?? '') ?? Number.NEGATIVE_INFINITY)
      if (silentMs < cluster().plan.replaceDelayMs! - TICK_MS)
        this.fail(
          new Violation(
            'J1',
            `node ${process.nodeId} replaces ${old!.uuid}, which it heard ${silentMs} ms ago`,
          ),
        )
    }
  }

  override configured(now: Configuration, before: Configuration | null, term: number): void {
    super.configured(now, before, term)
    if (before === null) return
    const { coverage, wasAskedFor } = this.#parts
    for (const { id, uuid } of allOf(now).filter(one => !has(allOf(before), one)))
      if ((this.#removedIds.has(id) || this.#leftDisks.has(uuid)) && !wasAskedFor(uuid))
        this.fail(
          new Violation('J2', `disk ${uuid} of node ${id} is a member again, and nobody asked for it`),
        )

    for (const { id, uuid } of allOf(before).filter(one => !has(allOf(now), one))) {
      const hasSuccessor = now.voters.some(voter => voter.id === id)
      if (!has(before.learners, { uuid })) {
        this.#leftDisks.add(uuid)
        if (hasSuccessor) coverage.add('disksSwapped')
        else this.#removedIds.add(id)
      } else if (hasSuccessor) coverage.add('swapsCalledOff')
    }
    for (const { id } of now.outgoing === null
      ? []
      : now.voters.filter(voter => !now.outgoing!.some(one => one.id === voter.id)))
      coverage.add(this.#removedIds.delete(id) ? 'removedAddedAgain' : 'votersGrown')
  }

  override refused(process: MetadataProcess, refusal: Refusal): void {
    const { trace, coverage, cluster, setAside } = this.#parts
    const { reason, text, from } = refusal
    if (reason !== 'wipedReceiver' && reason !== 'replacedReceiver') return super.refused(process, refusal)
    trace.note(process.nodeId, 'refuses', () => `${reason} of node ${from}: ${text}`)
    if (reason === 'wipedReceiver' || !process.life.alive) return

    const { drive } = process.machine
    if (
      cluster()
        .members.possible()
        .some(({ voters, outgoing }) => has([...voters, ...(outgoing ?? [])], drive))
    )
      this.fail(new Violation('J3', `node ${process.nodeId} sets ${drive.uuid} aside, which votes: ${text}`))
    coverage.add('disksSetAside')
    setAside(process.machine)
  }

  override saved(log: DurableLog, before: HardState, after: HardState): void {
    super.saved(log, before, after)
    this.#clusterId ??= after.clusterId
    if (after.clusterId !== null && after.clusterId !== this.#clusterId)
      this.fail(new Violation('J4', `a disk belongs to the second cluster ${after.clusterId}`))
  }
}
