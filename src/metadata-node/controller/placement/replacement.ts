import { counted } from 'dmq-wire/base/counted'
import { assert } from '../../../shared/base/assert.ts'
import { hostNumbers } from './host-numbers.ts'
import { rackNumbers } from './racks.ts'
import { TopicShares } from './topic-shares.ts'
import { type BrokerLoad, type PlacementView, unavailableText } from './view.ts'

/** Reason why no broker can take a replica over. */
export type Obstacle = {
  readonly code: 'REASSIGNING' | 'WAITING' | 'NO_BROKER_AVAILABLE' | 'TOO_FEW_BROKERS'
  readonly text: string
}

/** A replica list with another broker in the place of the leaving one, or the reason why there is none. */
export type Replacement = { readonly replicas: readonly number[] } | { readonly obstacle: Obstacle }

/**
 * Finds brokers that take replicas over, one after the other: each takes a replica of the broker that is to be left, and
 * counts as holding it from then on, so that the next goes elsewhere.
 */
export class Replacements {
  readonly #brokers: readonly BrokerLoad[]
  readonly #numbers: ReadonlyMap<number, number>
  readonly #racks: Int32Array
  readonly #hosts: Int32Array
  readonly #takers: readonly number[]
  readonly #replicas: Int32Array
  readonly #leaders: Int32Array
  /** Replicas of the topic whose turn it is, by broker number. Null: only the loads of the cluster count. */
  #topic: { readonly counts: Int32Array; readonly shares: TopicShares } | null = null

  constructor({ brokers }: Pick<PlacementView, 'brokers'>) {
    this.#brokers = brokers
    this.#numbers = new Map(brokers.map((broker, number) => [broker.brokerId, number]))
    this.#racks = rackNumbers(brokers)
    this.#hosts = hostNumbers(brokers)
    this.#takers = [...brokers.keys()].filter(number => brokers[number]!.unavailable === null)
    this.#replicas = Int32Array.from(brokers, broker => broker.replicas)
    this.#leaders = Int32Array.from(brokers, broker => broker.leaders)
  }

  /** Lets the next replicas spread evenly within their topic. `lists`: those of its partitions. `replicas`: how many it is to have in all. */
  beginTopic(lists: readonly (readonly number[])[], replicas: number): void {
    const counts = new Int32Array(this.#brokers.length)
    for (const list of lists)
      for (const brokerId of list) {
        const number = this.#numbers.get(brokerId)
        if (number !== undefined) counts[number]! += 1
      }
    const weights = this.#brokers.map(({ weight, unavailable }) => (unavailable === null ? weight : 0))
    this.#topic = { counts, shares: new TopicShares(weights, replicas) }
  }

  /**
   * Replaces the leaving broker by one on a host without another replica, in the rack with the fewest. There it is the one that lacks most of its share of
   * the topic, and among equals the one with the lowest load.
   */
  replace(replicas: readonly number[], leaving: number): Replacement {
    const position = replicas.indexOf(leaving)
    assert(position >= 0, 'it holds what it leaves')
    const others = replicas.filter(brokerId => brokerId !== leaving)
    const taker =
      this.#taker(this.#onFreeHosts(replicas, others), others, position) ??
      // Replicas that share a host already come no closer if one of them changes its broker there.
      this.#taker(this.#onHostOf(leaving, replicas), others, position)
    if (taker === null) return this.#noCandidate(others, leaving)
    this.#take(taker, leaving, position)
    const { brokerId } = this.#brokers[taker]!
    return { replicas: replicas.map(id => (id === leaving ? brokerId : id)) }
  }

  /** Does the same for several brokers that leave. */
  replaceAll(replicas: readonly number[], leaving: readonly number[]): Replacement {
    let rest = replicas
    for (const brokerId of leaving) {
      const found = this.replace(rest, brokerId)
      if ('obstacle' in found) return found
      rest = found.replicas
    }
    return { replicas: rest }
  }

  /** Adds one replica, of `wanted` in all: in the rack with the fewest others, and there on the broker that holds least. */
  add(
    replicas: readonly number[],
    wanted: number,
  ): { readonly brokerId: number } | { readonly obstacle: Obstacle } {
    const taker = this.#taker(this.#onFreeHosts(replicas, replicas), replicas, replicas.length)
    if (taker === null) return this.#nobodyLeft(replicas, wanted)
    this.#countReplica(taker)
    return { brokerId: this.#brokers[taker]!.brokerId }
  }

  /** Returns the numbers of the brokers that take new replicas, and hold none of these. */
  #without(replicas: readonly number[]): number[] {
    return this.#takers.filter(number => !replicas.includes(this.#brokers[number]!.brokerId))
  }

  #onFreeHosts(replicas: readonly number[], staying: readonly number[]): number[] {
    const taken = staying.map(brokerId => this.#hostOf(brokerId))
    return this.#without(replicas).filter(number => !taken.includes(this.#hosts[number]))
  }

  #onHostOf(brokerId: number, replicas: readonly number[]): number[] {
    return this.#without(replicas).filter(number => this.#hosts[number] === this.#hostOf(brokerId))
  }

  /** Returns undefined for a broker that was removed. */
  #hostOf(brokerId: number): number | undefined {
    return this.#hosts[this.#numbers.get(brokerId) ?? -1]
  }

  /** Returns the best of the candidates for the position beside the others. Null: there is none. */
  #taker(candidates: readonly number[], others: readonly number[], position: number): number | null {
    const inRack = this.#countByRack(others)
    const crowd = (number: number): number => inRack[this.#racks[number]!]!
    let best: number | null = null
    for (const number of candidates) {
      if (best === null || (crowd(number) - crowd(best) || this.#compareLoads(number, best, position)) < 0)
        best = number
    }
    return best
  }

  /** Says why no broker takes another replica. `holders`: the brokers that have one, or were found to take one. */
  #nobodyLeft(holders: readonly number[], wanted: number): { readonly obstacle: Obstacle } {
    const able = holders.toSorted((a, b) => a - b)
    const unavailable = unavailableText(this.#brokers.filter(({ brokerId }) => !holders.includes(brokerId)))
    const others = unavailable === '' ? '' : `; others may not (${unavailable})`
    if (this.#without(holders).length > 0)
      return obstacle(
        'TOO_FEW_BROKERS',
        `replication factor ${wanted} needs ${wanted} hosts, because no two replicas share a machine; all brokers that take new replicas are on the ` +
          `${counted(able.length, 'host')} of ${able.join(', ')}${others}. Start brokers on more machines, or ask for fewer replicas.`,
      )
    return obstacle(
      'TOO_FEW_BROKERS',
      `replication factor ${wanted} needs ${counted(wanted, 'broker that takes new replicas, or holds', 'brokers that take new replicas, or hold')} one already; there ` +
        `${able.length === 1 ? 'is' : 'are'} ${able.length} (${able.join(', ')})${others}. Start more brokers, or ask for fewer replicas.`,
    )
  }

  #take(number: number, leaving: number, position: number): void {
    const from = this.#numbers.get(leaving)
    this.#countReplica(number)
    if (from !== undefined) this.#replicas[from]! -= 1
    if (position > 0) return
    this.#leaders[number]! += 1
    if (from !== undefined) this.#leaders[from]! -= 1
  }

  #countReplica(number: number): void {
    this.#replicas[number]! += 1
    if (this.#topic !== null) this.#topic.counts[number]! += 1
  }

  #compareLoads(a: number, b: number, position: number): number {
    const rank = (number: number): number =>
      this.#topic?.shares.rank(number, this.#topic.counts[number]!) ?? 0
    const byTopic = rank(a) - rank(b)
    if (byTopic !== 0) return byTopic

    const level = (of: Int32Array, number: number): number =>
      (of[number]! + 1) / this.#brokers[number]!.weight
    const byReplicas = level(this.#replicas, a) - level(this.#replicas, b)
    if (byReplicas !== 0 || position > 0) return byReplicas
    return level(this.#leaders, a) - level(this.#leaders, b)
  }

  #countByRack(replicas: readonly number[]): Int32Array {
    const counts = new Int32Array(this.#brokers.length)
    for (const brokerId of replicas) {
      const number = this.#numbers.get(brokerId)
      if (number !== undefined) counts[this.#racks[number]!]! += 1
    }
    return counts
  }

  #noCandidate(others: readonly number[], leaving: number): Replacement {
    const available = this.#takers.map(number => this.#brokers[number]!.brokerId).filter(id => id !== leaving)
    const unavailable = unavailableText(this.#brokers.filter(({ brokerId }) => brokerId !== leaving))
    const rest = unavailable === '' ? '' : ` (${unavailable})`

    if (available.length === 0) {
      const text = `no broker but ${leaving} takes new replicas${rest}. Start another broker.`
      return obstacle('NO_BROKER_AVAILABLE', text)
    }

    const needed = others.length + 1
    if (available.some(brokerId => !others.includes(brokerId)))
      return obstacle(
        'TOO_FEW_BROKERS',
        `its ${needed} replicas need ${needed} hosts; without ${leaving}, all brokers that take new replicas (${available.join(', ')}) ` +
          `are on a host that has one already${rest}. Start a broker on another machine, or give the topic fewer replicas.`,
      )
    return obstacle(
      'TOO_FEW_BROKERS',
      `its ${counted(needed, 'replica')} ${needed === 1 ? 'needs' : 'need'} ${counted(needed, 'broker')}; without ${leaving}, all that take new replicas ` +
        `(${available.join(', ')}) hold one already${rest}. Start another broker, or give the topic fewer replicas.`,
    )
  }
}

export function reassigning(target: readonly number[]): { readonly obstacle: Obstacle } {
  const text = `it is being reassigned to ${target.join(', ')}, or waits to be. It is planned when that is done or cancelled.`
  return obstacle('REASSIGNING', text)
}

/** Obstacle for a move that needs brokers that stay away: it would never end, because no other broker can replace them. */
export function waiting(target: readonly number[]): { readonly obstacle: Obstacle } {
  const text = `moved to ${target.join(', ')}, it would wait for brokers that stay away. Start them again, or other brokers.`
  return obstacle('WAITING', text)
}

function obstacle(code: Obstacle['code'], text: string): { readonly obstacle: Obstacle } {
  return { obstacle: { code, text } }
}
