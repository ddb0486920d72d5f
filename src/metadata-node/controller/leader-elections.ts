import type { Clock, Timer } from '../../shared/io/clock.ts'
import type { Rejection } from '../../shared/metadata/decision.ts'
import { ELECTIONS_NAME_LEADERS, supports } from '../../shared/metadata/features.ts'
import type { Image, TopicPartition } from '../../shared/metadata/image.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import type { NameChecks } from './brokers/name-checks.ts'
import { submitInParts } from './in-parts.ts'
import { type Outcome, ownWrite, type Proposer, type Write } from './proposer.ts'

export type ElectionType = 'PREFERRED' | 'UNCLEAN'
export type TopicPartitionName = { readonly topic: string; readonly partition: number }
export type ElectionResult = TopicPartitionName & { readonly rejection: Rejection | null }

/** Resolves with a broker for each partition by `topic-partition`; some may be missing. */
export type LongestLogs = (partitions: readonly TopicPartitionName[]) => Promise<ReadonlyMap<string, number>>

type Parts = {
  readonly proposer: Proposer
  readonly metadata: MetadataState
  readonly clock: Clock
  readonly names: Pick<NameChecks, 'reachedSince'>
}

const TICK_MS = 1_000
/** Limit for leaderships that go back with each tick: the broker warms up with them. */
const PER_TICK = 200
const ALL_MAX = 10_000

/**
 * Runs the elections that clients ask for, and gives leaderships back to their preferred replicas: only to a broker that
 * has been ONLINE, and reachable by its name, for a while and is in sync (KIP-1358), a few at a time.
 */
export class LeaderElections {
  readonly #parts: Parts
  readonly #delayMs: number
  #timer: Timer
  /** Last state in which there was nothing to do: the metadata version, and the brokers that may lead. */
  #idle = ''
  #ended = false

  /** `delayMs`: how long a broker is ONLINE before leaderships go back to it; 0: they never do by themselves. */
  constructor(delayMs: number, parts: Parts) {
    this.#parts = parts
    this.#delayMs = delayMs
    this.#timer = parts.clock.timer(TICK_MS, () => void this.#tick())
  }

  end(): void {
    this.#ended = true
    this.#timer.cancel()
  }

  /**
   * `partitions`: null stands for all that this election may apply to, {@link ALL_MAX} at a time. `longestLogs`: finds the best replica of partitions that
   * nobody leads.
   */
  async elect(
    electionType: ElectionType,
    partitions: readonly TopicPartitionName[] | null,
    write: Write,
    longestLogs: LongestLogs = async () => new Map(),
  ): Promise<ElectionResult[]> {
    const { proposer, metadata } = this.#parts
    const all = partitions ?? this.#all(electionType)
    const knowsBest = electionType === 'UNCLEAN' && supports(metadata.image.cluster, ELECTIONS_NAME_LEADERS)
    const best = knowsBest ? await longestLogs(all) : new Map<string, number>()

    const command = (some: readonly TopicPartitionName[]) =>
      ({
        type: 'ElectLeadersCommand',
        electionType,
        partitions: some.map(name => withLeader(name, best)),
      }) as const

    if (partitions !== null) {
      const parts = await submitInParts(proposer, write, partitions, command)
      return parts.flatMap(({ some, outcome }) => resultsOf(some, outcome))
    }

    // One command, not several: when the request is repeated, "all" are other partitions.
    const outcome = await proposer.submit(write, () => command(all))
    if (outcome.replayed !== undefined) return []
    // The client named no partitions, so it need not hear that one of them got its leader meanwhile.
    return resultsOf(all, outcome).filter(({ rejection }) => rejection?.rejected !== 'ELECTION_NOT_NEEDED')
  }

  #all(electionType: ElectionType): TopicPartitionName[] {
    const { image } = this.#parts.metadata
    return electionType === 'PREFERRED'
      ? ledByOthers(image, ALL_MAX, id => mayLead(image, id))
      : image.partitionsWithoutLeader(ALL_MAX).map(nameOf)
  }

  async #tick(): Promise<void> {
    try {
      if (this.#delayMs > 0) await this.#giveBack()
    } catch {
      // Leadership may be lost meanwhile, or the disk be full: the next tick, or the next controller, looks again.
    }
    if (!this.#ended) this.#timer = this.#parts.clock.timer(TICK_MS, () => void this.#tick())
  }

  async #giveBack(): Promise<void> {
    const {
      names,
      metadata: { image },
    } = this.#parts
    const settledSince = this.#parts.proposer.now() - this.#delayMs
    const ready = image
      .brokers()
      .filter(({ status }) => status === 'ONLINE')
      .filter(
        broker =>
          Math.max(broker.statusSince, names.reachedSince(broker) ?? Number.POSITIVE_INFINITY) <=
          settledSince,
      )
      .map(({ brokerId }) => brokerId)

    const looked = `${image.version}:${ready.join()}`
    if (looked === this.#idle) return

    const partitions = ledByOthers(image, PER_TICK, id => ready.includes(id))
    if (partitions.length === 0) this.#idle = looked
    else
      await this.#parts.proposer.propose(
        { type: 'ElectLeadersCommand', electionType: 'PREFERRED', partitions },
        ownWrite('leader balance'),
      )
  }
}

function withLeader(name: TopicPartitionName, best: ReadonlyMap<string, number>) {
  const leader = best.get(`${name.topic}-${name.partition}`)
  return leader === undefined ? name : { ...name, leader }
}

function resultsOf(named: readonly TopicPartitionName[], { results = [] }: Outcome): ElectionResult[] {
  return named.map((name, i) => ({ ...name, rejection: results[i] ?? null }))
}

function ledByOthers(image: Image, max: number, may: (brokerId: number) => boolean): TopicPartitionName[] {
  return image.partitionsLedByOthers(max, may).map(nameOf)
}

function nameOf({ topic, partition }: TopicPartition): TopicPartitionName {
  return { topic: topic.name, partition: partition.id }
}

function mayLead(image: Image, brokerId: number): boolean {
  return image.isActive(brokerId) && !image.isDraining(brokerId)
}
