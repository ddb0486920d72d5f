import type { GroupInvariants } from './groups.ts'
import { violated } from './violation.ts'

/** The commit that a member found when it got a partition. Null: there was none. */
export type Found = {
  readonly group: string
  readonly partition: number
  readonly generation: number
  readonly commit: Commit | null
  readonly asked: number
}

/** A commit of an offset. `ended` is infinite while it is not known whether the commit counts, or will. */
export type Commit = {
  readonly id: number
  readonly found: Found
  readonly began: number
  /** The newest generation in which a member had got the partition when the commit began. */
  readonly newest: number
  ended: number
  /** Set when its transaction was aborted. */
  isAborted: boolean
}

/**
 * Checks that no answered commit is lost: the member that goes on finds it, or a later one. The check runs when that member commits in turn. A
 * replaced member may find old commits, but its own commits are refused.
 */
export class OffsetInvariants {
  readonly #groups: GroupInvariants
  readonly #commits: Commit[] = []
  readonly #answered = new Map<string, Commit[]>()
  readonly #counted: () => void

  /** `counted` is called for each commit that was answered. */
  constructor(groups: GroupInvariants, counted: () => void) {
    this.#groups = groups
    this.#counted = counted
  }

  /** `metadata`: the metadata of the offset that was found. */
  found(what: Omit<Found, 'commit'>, metadata: string): Found {
    const commit = metadata === '' ? null : this.#commits[Number(metadata)]!
    if (commit?.isAborted)
      violated('G4', `offsets of a transaction that was aborted count for group ${what.group}`)
    return { ...what, commit }
  }

  begins(found: Found, now: number): Commit {
    const newest = this.#groups.newest(found.group, found.partition)
    const fate = { ended: Number.POSITIVE_INFINITY, isAborted: false }
    const commit = { id: this.#commits.length, found, began: now, newest, ...fate }
    this.#commits.push(commit)
    return commit
  }

  answered(commit: Commit, now: number): void {
    const { group, partition, generation, commit: before, asked } = commit.found
    const place = `partition ${partition} for group ${group}`
    if (generation < commit.newest)
      violated(
        'G1',
        `${place}: a member of generation ${generation} commits, though it went to another one in ${commit.newest}`,
      )

    const answered = this.#answered.get(place) ?? []
    const lost = answered.find(one => one.ended < asked && isLater(one, before))
    if (lost !== undefined)
      violated(
        'G2',
        `${place}: commit ${lost.id} was answered, and the next owner goes on from ${before?.id ?? 'nothing'}`,
      )

    commit.ended = now
    this.#answered.set(place, [...answered, commit])
    this.#counted()
  }
}

/** Returns whether `one` is later than `before`. An owner begins only when all commits of the owner before it are decided. */
function isLater(one: Commit, before: Commit | null): boolean {
  return before === null || one.found.generation > before.found.generation || one.began > before.ended
}
