import { hostIdOf } from '../../../shared/base/hosts.ts'
import type { Assignments } from './assignments.ts'
import { clusterScale, type Loads } from './levelling.ts'
import type { Crowd } from './rack-repair.ts'
import type { TopicLoad } from './topic-loads.ts'
import type { BrokerLoad } from './view.ts'

/** Loads of brokers before the plan. `share`: the load that a broker of average weight is to have. */
type LoadsBefore = Loads & {
  readonly verb: string
  readonly share: number
  readonly topics: ReadonlyMap<number, TopicLoad>
}

/** The topics that a plan has evened out, by number, each with its loads from before. */
export type Evened = Readonly<Record<'replicas' | 'leaders', ReadonlyMap<number, TopicLoad>>>

/** Explains in words why a plan changes a partition. */
export class Reasons {
  readonly #brokers: readonly BrokerLoad[]
  readonly #assignments: Assignments
  /** Crowded hosts and racks, by partition. */
  readonly #crowds: ReadonlyMap<number, Crowd>
  readonly #replicas: LoadsBefore
  readonly #leaders: LoadsBefore

  constructor(
    brokers: readonly BrokerLoad[],
    assignments: Assignments,
    crowds: ReadonlyMap<number, Crowd>,
    evened: Evened,
  ) {
    this.#brokers = brokers
    this.#assignments = assignments
    this.#crowds = crowds
    this.#replicas = { ...loadsBefore(brokers, 'holds', broker => broker.replicas), topics: evened.replicas }
    this.#leaders = { ...loadsBefore(brokers, 'leads', broker => broker.leaders), topics: evened.leaders }
  }

  /** Returns the reason, such as `broker 3 holds 40 (share 33), broker 6 0 (share 33)`. The order of replicas that are copied anyway needs no reason. */
  of(partition: number): string {
    const before = this.#assignments.original(partition)
    const after = this.#assignments.at(partition)
    const crowd = this.#crowds.get(partition)
    if (crowd !== undefined) return this.#crowdText(crowd, before)

    const come = after.filter(broker => !before.includes(broker))
    if (come.length === 0) return this.#loadText(partition, before[0]!, after[0]!, this.#leaders)
    const gone = before.filter(broker => !after.includes(broker))
    return Array.from(gone, (from, i) => this.#loadText(partition, from, come[i]!, this.#replicas)).join('; ')
  }

  #crowdText({ level, replicas, broker }: Crowd, members: Int32Array): string {
    const holder = this.#brokers[broker]!
    return `${level} ${level === 'host' ? hostIdOf(holder) : holder.rack} holds ${replicas} of its ${members.length} replicas`
  }

  /** Names the counts of the topic where those of the cluster are no reason. */
  #loadText(partition: number, from: number, to: number, before: LoadsBefore): string {
    const text = (of: string, loads: ArrayLike<number>, shareOf: (broker: number) => number): string =>
      `broker ${this.#brokers[from]!.brokerId} ${before.verb} ${loads[from]}${of} (share ${shareText(shareOf(from))}), ` +
      `broker ${this.#brokers[to]!.brokerId} ${loads[to]} (share ${shareText(shareOf(to))})`

    const inCluster = text('', before.loads, broker => before.share * before.weights[broker]!)
    if (clusterScale(before).evens(from, to)) return inCluster
    const topic = before.topics.get(this.#assignments.topicOf(partition))
    if (
      topic === undefined ||
      topic.shares.rank(from, topic.counts[from]! - 1) <= topic.shares.rank(to, topic.counts[to]!)
    )
      return `makes way for another: ${inCluster}`
    return text(' of this topic', topic.counts, broker => topic.shares.of(broker))
  }
}

function loadsBefore(
  brokers: readonly BrokerLoad[],
  verb: string,
  loadOf: (broker: BrokerLoad) => number,
): Omit<LoadsBefore, 'topics'> {
  const takers = brokers.filter(({ unavailable }) => unavailable === null)
  const total = takers.reduce((sum, broker) => sum + loadOf(broker), 0)
  const weight = takers.reduce((sum, broker) => sum + broker.weight, 0)
  return {
    verb,
    loads: brokers.map(loadOf),
    weights: brokers.map(broker => broker.weight),
    share: total / weight,
  }
}

/** Rounds to six decimals first: a third of 300 is 100, and not a little less. */
function shareText(share: number): string {
  const rounded = Math.round(share * 1e6) / 1e6
  return Number.isInteger(rounded) ? `${rounded}` : `${Math.floor(rounded)} to ${Math.ceil(rounded)}`
}
