import type { GroupView } from '../../src/shared/protocol/rest/group-schemas.ts'

/** Remembers which member of a group had each partition in each generation. */
export class Owners {
  readonly #owners = new Map<string, string>()
  readonly #violations = new Set<string>()

  /** Partitions that had two owners in one generation. */
  get violations(): readonly string[] {
    return [...this.#violations]
  }

  /** Takes a view of the group. While a round is under way, members are shown with the partitions that they had before. */
  see({ state, generation, members }: Pick<GroupView, 'state' | 'generation' | 'members'>): void {
    if (state !== 'Stable') return
    // A static member has a new id after each restart.
    for (const { memberId, instanceId, assignment } of members)
      for (const { topic, partitions } of assignment)
        for (const id of partitions) this.#owns(instanceId ?? memberId, `${topic}-${id}`, generation)
  }

  #owns(member: string, partition: string, generation: number): void {
    const place = `${partition} in generation ${generation}`
    const owner = this.#owners.get(place) ?? member
    this.#owners.set(place, owner)
    if (owner !== member) this.#violations.add(`${place} belongs to ${owner} and to ${member}`)
  }
}
