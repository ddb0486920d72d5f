import { assert } from '../../shared/base/assert.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { countOf, membersOf } from '../../shared/metadata/replication.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'

/** The offsets where a log begins and ends. An end is the offset after the last record. */
export type LogEnds = {
  /** The offset of the first record that is kept. */
  readonly start: number
  /** The first that is not evicted. Left out: the same. */
  readonly localStart?: number
  readonly end: number
  /** The end of the records that are synced: no crash takes them. */
  readonly durableEnd: number
}

export type Member = { readonly brokerId: number; readonly brokerEpoch: number }

/** An ISR that the leader has proposed. Until the outcome is known, a record is committed only when these members have it, too. */
export type IsrProposal = {
  readonly partitionEpoch: number
  readonly leaderEpoch: number
  readonly members: readonly Member[]
}

/** The leader's knowledge of a follower. Times are of the leader's clock, in milliseconds. */
type Follower = {
  /** Offset after the last record that is synced there. */
  end: number
  /** Epoch of the process that has told `end`; {@link UNHEARD}: none has in this leader epoch. */
  brokerEpoch: number
  heardAt: number
  /** Its lag counts from this time, while it lacks records. A follower with all records has no lag, however old this is. */
  caughtUpAt: number
  /** End of the leader's own log when the follower was heard last. */
  endThen: number
}

const UNHEARD = -1

/**
 * One replica of a partition, as a value: who leads, what is committed, and who is in sync. The rules are Kafka's, but only synced records count.
 *
 * A record is committed when every member of the ISR has it. Replicas that the leader has proposed for the ISR count from the proposal on. While the
 * ISR is below its minimum, nothing is committed.
 */
export class Replica {
  readonly brokerId: number
  readonly #log: LogEnds
  #partition: Partition
  #minIsr = 1
  #isLeader = false
  #proposal: IsrProposal | null = null
  #highWatermark = 0
  /** The high watermark that the leader told last. Records before it may not be synced here yet. */
  #committedElsewhere = 0
  /** End of the log when this replica began to lead. */
  #epochStart = 0
  readonly #followers = new Map<number, Follower>()
  /** Followers whose ends decide what is committed. */
  #counted: readonly number[] = []

  constructor(brokerId: number, partition: Partition, log: LogEnds) {
    this.brokerId = brokerId
    this.#partition = partition
    this.#log = log
  }

  /** The partition, as the metadata had it when this replica was told last. */
  get partition(): Partition {
    return this.#partition
  }

  get isLeader(): boolean {
    return this.#isLeader
  }

  get epoch(): number {
    return this.#partition.leaderEpoch
  }

  get proposal(): IsrProposal | null {
    return this.#proposal
  }

  /** Records before this offset are committed, as far as this replica knows. So are all that were deleted or evicted from the front. */
  get highWatermark(): number {
    return Math.max(this.#highWatermark, this.#log.localStart ?? this.#log.start)
  }

  /**
   * The highest offset before which all records are known to be committed. Unlike {@link highWatermark}, it may lie beyond
   * the end of this log.
   */
  get committed(): number {
    return Math.max(this.highWatermark, this.#committedElsewhere)
  }

  /** Takes over the high watermark that the disk has from an earlier process: what was committed stays so. */
  remembers(highWatermark: number): void {
    this.#highWatermark = Math.max(this.#highWatermark, highWatermark)
  }

  /** The log end offset at which this replica last began to lead. */
  get epochStart(): number {
    return this.#epochStart
  }

  /** True: everything that earlier leaders have shown to consumers is known to be committed (KIP-207). */
  get knowsCommitted(): boolean {
    return this.highWatermark >= this.#epochStart
  }

  /** The least number of in-sync replicas with which records are committed. */
  get minIsr(): number {
    return this.#minIsr
  }

  /** True: enough replicas are in sync for a record to be committed. */
  get isCommitting(): boolean {
    return countOf(this.#partition.isr) >= this.#minIsr
  }

  /** Takes over what the metadata says now. `serves`: this process is the one that is registered, and may lead. */
  follow(partition: Partition, image: Image, serves: boolean, now: number): void {
    const { leaderEpoch, id } = this.#partition
    assert(partition.id === id, 'a replica stays with its partition')
    this.#partition = partition
    this.#minIsr = image.minIsrOf(partition).required
    const leads = serves && partition.leader === this.brokerId
    if (this.#isLeader && (!leads || partition.leaderEpoch !== leaderEpoch)) this.resign()
    if (leads && !this.#isLeader) this.#lead(now)
    this.#review(image)
  }

  #lead(now: number): void {
    assert(this.#proposal === null, 'no proposal outlives its leader epoch')
    this.#isLeader = true
    // The old leader's high watermark may lie beyond this log. It must not cover the new records that this leader writes
    // there.
    this.#committedElsewhere = 0
    this.#epochStart = this.#log.end
    // Members of the ISR have all committed records. They count as caught up now, and must prove it later.
    for (const id of this.#isr) this.#followers.set(id, newFollower(this.#log.end, now))
  }

  resign(): void {
    this.#isLeader = false
    this.#proposal = null
    this.#followers.clear()
  }

  /** The other members of the ISR, and the replicas that the leader has proposed for it. Any of them may become the next leader. */
  get counted(): readonly number[] {
    return this.#counted
  }

  get #isr(): number[] {
    return membersOf(this.#partition.replicas, this.#partition.isr)
  }

  /** Forgets a proposal whose outcome is known. */
  #review(image: Image): void {
    if (this.#proposal !== null && isOver(this.#proposal, this.#partition, image)) this.#proposal = null
    const proposed = this.#proposal?.members.map(({ brokerId }) => brokerId) ?? []
    this.#counted = [...new Set([...this.#isr, ...proposed])].filter(id => id !== this.brokerId)
  }

  // Methods for a replica that leads.

  /** Notes that a follower has synced all records before this offset, and that they are the same as in this log. */
  heard({ brokerId, brokerEpoch }: Member, offset: number, now: number): void {
    const { end } = this.#log
    const before = this.#followers.get(brokerId)
    // A late request of an earlier process. With its epoch, no proposal that names this follower would ever count.
    if (brokerEpoch < (before?.brokerEpoch ?? UNHEARD)) return
    // As in Kafka, a follower has also caught up if it has reached the end that this log had at the follower's previous request.
    const reached = offset >= end || offset >= (before?.endThen ?? Number.POSITIVE_INFINITY)
    const caughtUpAt = reached ? now : (before?.caughtUpAt ?? Number.NEGATIVE_INFINITY)
    this.#followers.set(brokerId, { end: offset, brokerEpoch, heardAt: now, caughtUpAt, endThen: end })
  }

  /**
   * Called before each append. A follower says nothing about a partition while it has all its records, so its lag begins now.
   * Counted from its last request, the first record after a quiet time would put it out of the ISR.
   */
  beforeAppend(now: number): void {
    const { end } = this.#log
    for (const follower of this.#followers.values()) if (follower.end >= end) follower.caughtUpAt = now
  }

  /** Returns where the log of a follower ends, as far as this leader has heard. */
  endAt(brokerId: number): number {
    return this.#followers.get(brokerId)?.end ?? 0
  }

  /** Replicas that a move adds and that have not caught up yet, and where their logs end as far as the leader has heard. */
  get newcomers(): { readonly brokerId: number; readonly end: number }[] {
    const { replicas, reassignment } = this.#partition
    const isr = this.#isr
    const added = membersOf(replicas, reassignment?.adding ?? 0).filter(id => !isr.includes(id))
    return added.map(brokerId => ({ brokerId, end: this.endAt(brokerId) }))
  }

  /** Called when something was synced here or elsewhere. Returns whether more is known to be committed than before. */
  advance(): boolean {
    const committed = this.#isLeader ? this.#committedHere() : this.#committedElsewhere
    const known = Math.min(committed, this.#log.durableEnd)
    if (known <= this.highWatermark) return false
    this.#highWatermark = known
    return true
  }

  #committedHere(): number {
    if (!this.isCommitting) return 0
    let least = Number.POSITIVE_INFINITY
    for (const id of this.#counted) least = Math.min(least, this.#followers.get(id)?.end ?? 0)
    return least
  }

  /** True: a follower that was heard is not in the ISR, or the outcome of a proposal is not known. */
  get mayChangeIsr(): boolean {
    if (!this.#isLeader) return false
    if (this.#proposal !== null) return true
    const isr = this.#isr
    for (const [id, { brokerEpoch }] of this.#followers)
      if (brokerEpoch !== UNHEARD && !isr.includes(id)) return true
    return false
  }

  /**
   * Returns the ISR as it should be; null: it should not change. As long as the outcome of a proposal is not known, the same one is returned again.
   * `lagMs`: a follower that has not been at the end of the log for this long leaves.
   */
  isrToPropose(image: Image, brokerEpoch: number, lagMs: number, now: number): IsrProposal | null {
    if (!this.#isLeader) return null
    assert(this.#partition.leader === this.brokerId, 'only the leader in the metadata proposes an ISR')
    this.#review(image)
    if (this.#proposal !== null) return this.#proposal

    const { leaderEpoch, partitionEpoch, replicas } = this.#partition
    const isr = this.#isr
    const members = replicas.filter(id => id === this.brokerId || this.#belongs(id, isr, image, lagMs, now))
    if (members.length === isr.length && members.every(id => isr.includes(id))) return null

    // A follower joins at the high watermark, and may never have been at the end of the log. It gets the whole time for that.
    for (const [id, follower] of this.#followers)
      if (members.includes(id) && !isr.includes(id)) follower.caughtUpAt = now
    this.#proposal = {
      leaderEpoch,
      partitionEpoch,
      members: members.map(id => ({ brokerId: id, brokerEpoch: this.#epochOf(id, image, brokerEpoch) })),
    }
    this.#review(image)
    return this.#proposal
  }

  #belongs(id: number, isr: readonly number[], image: Image, lagMs: number, now: number): boolean {
    const follower = this.#followers.get(id)
    if (follower === undefined) return false
    // Nobody waits for a follower that has said that it copies nothing.
    const mayCatchUp = (since: number): boolean =>
      follower.end >= this.#log.end || (now - since <= lagMs && image.broker(id)?.fault?.copies !== false)
    if (isr.includes(id)) return mayCatchUp(follower.caughtUpAt)
    // Below the minimum ISR the high watermark stands still. A silent follower that has just left would be at it, and join again.
    if (!mayCatchUp(follower.heardAt)) return false
    const isThis = image.broker(id)?.brokerEpoch === follower.brokerEpoch
    return isThis && image.isActive(id) && follower.end >= Math.max(this.highWatermark, this.#epochStart)
  }

  /** Returns the epoch of the process that was heard. The broker may have restarted since then, with fewer records in its log (KIP-903). */
  #epochOf(id: number, image: Image, ownEpoch: number): number {
    if (id === this.brokerId) return ownEpoch
    const heard = this.#followers.get(id)?.brokerEpoch ?? UNHEARD
    return heard === UNHEARD ? (image.broker(id)?.brokerEpoch ?? UNHEARD) : heard
  }

  // Methods for a replica that follows.

  /** Notes the high watermark that the leader has told. */
  learned(highWatermark: number): void {
    this.#committedElsewhere = highWatermark
  }

  /** Called when the log was cut. Records after its end were never committed, or were given up by an unclean election. */
  truncate(): void {
    this.#highWatermark = Math.min(this.#highWatermark, this.#log.end)
    this.#committedElsewhere = 0
  }
}

function newFollower(endThen: number, now: number): Follower {
  return { end: 0, brokerEpoch: UNHEARD, heardAt: now, caughtUpAt: now, endThen }
}

/**
 * True if a proposal is decided. Either the partition has changed since, by this proposal or otherwise, or a member was
 * removed or has registered again.
 */
function isOver({ partitionEpoch, members }: IsrProposal, partition: Partition, image: Image): boolean {
  if (partition.partitionEpoch > partitionEpoch) return true
  return members.some(
    ({ brokerId, brokerEpoch }) =>
      (image.broker(brokerId)?.brokerEpoch ?? Number.POSITIVE_INFINITY) > brokerEpoch,
  )
}
