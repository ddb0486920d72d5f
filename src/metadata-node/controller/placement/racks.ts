import type { OnHost } from '../../../shared/base/hosts.ts'
import { hostMembers, hostNumbers } from './host-numbers.ts'

/**
 * The rack of each broker, numbered from 0. A host that names no rack is a rack of its own, whatever the others do: it is
 * unknown what it shares with others. This also keeps partitions spread while an operator gives brokers their racks one by one.
 * A host stands in one rack: the first that its brokers name.
 *
 * All brokers count as one rack when every rack has one host: racks then say no more than hosts do, and this is
 * cheaper.
 */
export function rackNumbers(brokers: readonly (OnHost & { readonly rack: string | null })[]): Int32Array {
  const hosts = hostNumbers(brokers)
  const numbers = new Map<string, number>()
  let racks = 0
  const rackOfHost = hostMembers(hosts).map(members => {
    const rack = members.map(broker => brokers[broker]!.rack).find(name => name !== null) ?? null
    const known = rack === null ? undefined : numbers.get(rack)
    if (known !== undefined) return known
    if (rack !== null) numbers.set(rack, racks)
    return racks++
  })
  return hosts.map(host => (racks === rackOfHost.length ? 0 : rackOfHost[host]!))
}

/** Number of replicas of one partition that each rack gets, at least and at most; the sum of `least` is less than all replicas. */
export type RackShares = { readonly least: Int32Array; readonly most: Int32Array }

/**
 * Spreads replicas as evenly as the hosts of the racks allow, as if water were poured over them: the fullest rack has
 * `ceil(rf / racks)` replicas unless others are too small for theirs, and no rack stays empty while another has two.
 */
export function rackShares(sizes: readonly number[], replicationFactor: number): RackShares {
  let level = 1
  while (poured(sizes, level) < replicationFactor) level += 1
  return {
    least: Int32Array.from(sizes, size => Math.min(size, level - 1)),
    most: Int32Array.from(sizes, size => Math.min(size, level)),
  }
}

function poured(sizes: readonly number[], level: number): number {
  return sizes.reduce((sum, size) => sum + Math.min(size, level), 0)
}

export function rackSizes(racks: Int32Array): number[] {
  const sizes = new Array<number>(racks.reduce((most, rack) => Math.max(most, rack + 1), 0)).fill(0)
  for (const rack of racks) sizes[rack]! += 1
  return sizes
}

/**
 * Returns whether a replica may go from a rack with `from` replicas of its partition to a rack with `to` of them. It may not
 * if the partition would then be spread over the racks less evenly than before.
 */
export function keepsSpread(from: number, to: number): boolean {
  return to < from
}

/** Returns whether the same step would spread the partition more evenly than before. */
export function improvesSpread(from: number, to: number): boolean {
  return to + 2 <= from
}
