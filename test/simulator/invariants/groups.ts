import type { Share } from '../clients/membership.ts'
import { violated } from './violation.ts'

/** Checks that no partition has two owners in one generation of a group. */
export class GroupInvariants {
  readonly #owners = new Map<string, string>()
  readonly #newest = new Map<string, number>()

  /** Returns the newest generation in which a member has got the partition. */
  newest(group: string, partition: number): number {
    return this.#newest.get(`${group} ${partition}`) ?? -1
  }

  owns(group: string, { memberId, instanceId, generation, partitions }: Share): void {
    // A static member stays the same member in its next process.
    const member = instanceId ?? memberId
    for (const partition of partitions) {
      this.#newest.set(`${group} ${partition}`, Math.max(generation, this.newest(group, partition)))
      const place = `partition ${partition} for group ${group} in generation ${generation}`
      const owner = this.#owners.get(place)
      if (owner !== undefined && owner !== member) violated('G1', `${owner} and ${member} both have ${place}`)
      this.#owners.set(place, member)
    }
  }
}
