import { hostIdOf, type OnHost } from '../../../shared/base/hosts.ts'

/** The host of each broker, numbered from 0 in the order of the brokers. If no two share one, these are the brokers' own numbers. */
export function hostNumbers(brokers: readonly OnHost[]): Int32Array {
  const numbers = new Map<number, number>()
  return Int32Array.from(brokers, broker => {
    const hostId = hostIdOf(broker)
    if (!numbers.has(hostId)) numbers.set(hostId, numbers.size)
    return numbers.get(hostId)!
  })
}

/** Returns the numbers of the brokers of each host. */
export function hostMembers(hosts: Int32Array): number[][] {
  const members: number[][] = []
  for (const [broker, host] of hosts.entries()) {
    members[host] ??= []
    members[host].push(broker)
  }
  return members
}
