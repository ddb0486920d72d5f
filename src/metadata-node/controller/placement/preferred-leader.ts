import type { BrokerLoad } from './view.ts'

/** A broker is preferred while it leads fewer than so many partitions more than the one with the least: a number, or a share of its own. */
const SLACK = { partitions: 4, share: 0.1 }

/**
 * Returns loads by which the next partition gets this broker as its leader, as far as racks allow. They are the true ones if
 * that broker takes no replicas, or if leaders would become uneven.
 */
export function preferring(
  brokers: readonly BrokerLoad[],
  brokerId: number | undefined,
): readonly BrokerLoad[] {
  const takers = brokers.filter(({ unavailable }) => unavailable === null)
  const wanted = takers.find(one => one.brokerId === brokerId)
  if (wanted === undefined) return brokers
  const least = wanted.weight * Math.min(...takers.map(({ leaders, weight }) => leaders / weight))
  if (wanted.leaders - least >= Math.max(SLACK.partitions, SLACK.share * least)) return brokers
  return brokers.map(one => (one === wanted ? { ...one, replicas: -1, leaders: -1 } : one))
}
