/** A share that is this close to a whole number counts as that number: disks of nearly the same size get the same. */
const SLACK = 0.1

/**
 * The share that each broker is to have of one topic's replicas, or of its leaders. Traffic goes by topic, so these come
 * before the counts of the cluster. A share is rarely whole. A topic is even while each broker has its share rounded
 * either way, and within that the counts of the cluster decide. So topics of one partition do not pile up on one broker.
 */
export class TopicShares {
  readonly #weights: readonly number[]
  readonly #average: number
  readonly #perWeight: number

  /** `weights`: by broker number; 0 for a broker that takes no part. `units`: the topic's replicas or leaders on the others. */
  constructor(weights: readonly number[], units: number) {
    const total = weights.reduce((sum, weight) => sum + weight, 0)
    this.#weights = weights
    this.#average = total / weights.filter(weight => weight > 0).length
    this.#perWeight = units / total
  }

  of(broker: number): number {
    return this.#perWeight * this.#weights[broker]!
  }

  /**
   * Ranks one more unit for a broker that has `count`; the lowest rank gets it first. Below 0: the broker lacks some of its share.
   * 0: its share would be rounded up. Above 0: it has enough, and takes more only where racks force that.
   */
  rank(broker: number, count: number): number {
    const share = this.of(broker)
    const least = Math.floor(share + SLACK)
    const most = Math.max(1, Math.ceil(share - SLACK))
    if (count < least) return -this.#steps(broker, least - count)
    return count < most ? 0 : this.#steps(broker, count + 1 - most)
  }

  /** A large broker bears a distance from its share better. Steps are whole, so that brokers of nearly the same weight tie. */
  #steps(broker: number, distance: number): number {
    return Math.max(1, Math.round((distance * this.#average) / this.#weights[broker]!))
  }
}
