import { Heap } from '../../../shared/base/heap.ts'
import { rackSizes } from './racks.ts'
import { scatter } from './scatter.ts'
import type { TopicShares } from './topic-shares.ts'

/** Brokers that get the units: new replicas, or leaderships of new partitions. All lists are by broker number. */
export type Claims = {
  readonly racks: Int32Array
  readonly hosts: Int32Array
  /** Limit for the brokers of one host together. */
  readonly mostOfHost: number
  readonly weights: readonly number[]
  readonly loads: readonly number[]
  /** Figures that decide between equal loads: the broker with the lower one comes first. */
  readonly ties: readonly number[]
  /** Limit that the broker never exceeds. */
  readonly most: (broker: number) => number
  /** Units that each broker has of the topic already. */
  readonly held: readonly number[]
  readonly shares: TopicShares
  readonly seed: number
}

/**
 * Gives out units one by one, each to the broker that lacks most of its share of the topic. Among equals, the one with the
 * lowest load for its weight comes first, then the one whose rack has the lowest load. So the topic is as even as the
 * bounds allow, and within that the cluster.
 */
export class Quotas {
  readonly given: Int32Array
  readonly givenToRack: Int32Array
  readonly #givenToHost: Int32Array
  readonly #claims: Claims
  readonly #chance: number[]
  readonly #rackLoads: number[]
  readonly #rackWeights: number[]
  /** Brokers that may get more, by rack. */
  readonly #open: Heap[]

  constructor(claims: Claims) {
    const { racks, loads, weights, seed } = claims
    this.#claims = claims
    this.given = new Int32Array(racks.length)
    this.#givenToHost = new Int32Array(racks.length)
    this.#chance = loads.map((_, broker) => scatter(seed, broker))

    const members: number[][] = rackSizes(racks).map(() => [])
    for (const [broker, rack] of racks.entries()) members[rack]!.push(broker)
    const sum = (of: readonly number[]) =>
      members.map(rack => rack.reduce((all, broker) => all + of[broker]!, 0))
    this.#rackLoads = sum(loads)
    this.#rackWeights = sum(weights)
    this.givenToRack = new Int32Array(members.length)

    const free = members.map(rack => rack.filter(broker => claims.most(broker) > 0))
    this.#open = free.map(rack => new Heap(rack, (a, b) => this.#compare(a, b) < 0))
  }

  /** Gives units to one rack, which must have space. */
  giveToRack(rack: number, units: number): void {
    for (let left = units; left > 0; left--) this.#give(rack)
  }

  /** Gives units to all racks, but to no rack more than `most` in total. */
  give(units: number, most: (rack: number) => number): void {
    const hasSpace = (rack: number): boolean =>
      this.#open[rack]!.size > 0 && this.givenToRack[rack]! < most(rack)
    const open = new Heap([...this.givenToRack.keys()].filter(hasSpace), (a, b) => this.#rackBefore(a, b))
    for (let left = units; left > 0; left--) {
      this.#give(open.first)
      if (hasSpace(open.first)) open.firstChanged()
      else open.removeFirst()
    }
  }

  #give(rack: number): void {
    const open = this.#open[rack]!
    const broker = open.first
    this.given[broker]! += 1
    this.givenToRack[rack]! += 1
    this.#givenToHost[this.#claims.hosts[broker]!]! += 1
    if (this.#hasSpace(broker)) open.firstChanged()
    // The other brokers of a full host leave the heap when they come to its top.
    while (open.size > 0 && !this.#hasSpace(open.first)) open.removeFirst()
  }

  #hasSpace(broker: number): boolean {
    const { most, hosts, mostOfHost } = this.#claims
    return this.given[broker]! < most(broker) && this.#givenToHost[hosts[broker]!]! < mostOfHost
  }

  #rackBefore(a: number, b: number): boolean {
    const one = this.#open[a]!.first
    const other = this.#open[b]!.first
    const byBroker = this.#compareLevels(one, other)
    if (byBroker !== 0) return byBroker < 0
    const byRack = this.#rackLevel(a) - this.#rackLevel(b)
    return byRack !== 0 ? byRack < 0 : this.#compare(one, other) < 0
  }

  #rackLevel(rack: number): number {
    return (this.#rackLoads[rack]! + this.givenToRack[rack]!) / this.#rackWeights[rack]!
  }

  #compare(a: number, b: number): number {
    const { ties } = this.#claims
    return this.#compareLevels(a, b) || ties[a]! - ties[b]! || this.#chance[a]! - this.#chance[b]! || a - b
  }

  #compareLevels(a: number, b: number): number {
    return this.#rank(a) - this.#rank(b) || this.#level(a) - this.#level(b)
  }

  #rank(broker: number): number {
    const { shares, held } = this.#claims
    return shares.rank(broker, held[broker]! + this.given[broker]!)
  }

  /** Returns the broker's load, plus half a unit, divided by its weight. The half makes large and small shares round to the nearest. */
  #level(broker: number): number {
    const { loads, weights } = this.#claims
    return (loads[broker]! + this.given[broker]! + 0.5) / weights[broker]!
  }
}
