import { assert } from '../../../../shared/base/assert.ts'
import type { Clock } from '../../../../shared/io/clock.ts'
import type { AnyGroupRecord, ShareRecord } from '../../../../shared/protocol/kafka/group-records.ts'
import type { SharePartitionKey, StoredChange } from '../../../../shared/protocol/kafka/share-records.ts'
import { FIRST_EPOCH, ShareGroup } from '../../../groups/share/share-group.ts'
import type { Progress } from '../../../shares/share-state.ts'
import { NO_PROGRESS, type ShareChange, ShareState } from '../../../shares/share-state.ts'
import type { CoordinatorLog, Written } from '../../runtime/coordinator-log.ts'
import type { ClusterTopics } from '../cluster-topics.ts'
import { changeIn, storedChange } from './stored-shares.ts'

/** No leader has loaded the state since it was reset. */
export const NOT_LOADED = -1

/** One group in one partition. */
export type LoadedShare = {
  readonly key: SharePartitionKey
  readonly state: ShareState
  /** Each write of its leader names the version, and raises it by one. Anything else raises it by more, and so fences that leader. */
  version: number
  /** The epoch of the last leader that has loaded it, or {@link NOT_LOADED}. */
  leaderEpoch: number
}

/** A share group with its members and its states. */
export class LoadedShareGroup extends ShareGroup {
  readonly id: string
  /** By {@link shareName}. */
  readonly shares = new Map<string, LoadedShare>()
  /** The memory of its unfinished jobs. */
  bytes = 0

  constructor(id: string) {
    super()
    this.id = id
  }
}

export type ShareWrite = SharePartitionKey & { readonly version: number; readonly change: StoredChange }

/** A new state for a partition. `leaderEpoch`: that of the log in which its offsets are meant. */
export type ShareReset = Omit<SharePartitionKey, 'group'> & {
  readonly leaderEpoch: number
  readonly next: number
  /** Unfinished jobs before `next`. */
  readonly ranges?: ShareChange['ranges']
} & Partial<Pick<Progress, 'removed' | 'heldUntil'>>

export type ShareError = 'NOT_COORDINATOR' | 'COORDINATOR_NOT_AVAILABLE'
export type CreationError = 'UNSUPPORTED_VERSION' | 'GROUP_ID_NOT_FOUND' | 'POLICY_VIOLATION'

export type ShareGroupsParts = {
  readonly log: Pick<CoordinatorLog<AnyGroupRecord>, 'write' | 'append' | 'whyNot'>
  readonly clock: Clock
  readonly topics: ClusterTopics
  readonly mayAdd: (id: string) => boolean
  readonly isConsumerGroup: (id: string) => boolean
  readonly shareEvents: {
    /** Called when a shard has states for the first time. */
    statesAppeared(): void
    /** Tells the leaders that these states are not the ones that they have. Resolves when that was tried. */
    replaced(keys: readonly SharePartitionKey[]): Promise<void>
  }
}

export function shareName({ topicId, partition }: Omit<SharePartitionKey, 'group'>): string {
  return `${topicId} ${partition}`
}

/**
 * The share groups that one partition of `__consumer_offsets` keeps. There is only their written state: whoever shows it to
 * somebody waits for {@link committed} first.
 */
export class ShareGroups {
  readonly #parts: ShareGroupsParts
  readonly #groups = new Map<string, LoadedShareGroup>()
  #bytes = 0

  constructor(parts: ShareGroupsParts) {
    this.#parts = parts
  }

  get size(): number {
    return this.#groups.size
  }

  /** The memory of all unfinished jobs. */
  get bytes(): number {
    return this.#bytes
  }

  get groups(): Iterable<LoadedShareGroup> {
    return this.#groups.values()
  }

  group(id: string): LoadedShareGroup | undefined {
    return this.#groups.get(id)
  }

  share(key: SharePartitionKey): LoadedShare | undefined {
    return this.#groups.get(key.group)?.shares.get(shareName(key))
  }

  // The log.

  apply(record: ShareRecord): void {
    const id = record.key.group
    const group = this.#groups.get(id)
    if (record.kind === 'sharePartition') {
      if (group !== undefined) this.#applyToShare(group, record)
    } else if (record.kind === 'shareMember') group?.setMember(record.key.memberId, record.value)
    else if (record.value === null) this.#groups.delete(id)
    else {
      if (group === undefined) this.#groups.set(id, new LoadedShareGroup(id))
      this.#groups.get(id)!.epoch = record.value.epoch
    }
  }

  #applyToShare(group: LoadedShareGroup, { key, value }: ShareRecord & { kind: 'sharePartition' }): void {
    const { shares } = group
    const name = shareName(key)
    const known = shares.get(name)
    const bytesBefore = known?.state.bytes ?? 0
    if (value === null) shares.delete(name)
    else if (value.isWhole) {
      const { version, leaderEpoch, change } = value
      shares.set(name, { key, version, leaderEpoch, state: new ShareState(changeIn(change)) })
    } else if (known !== undefined) {
      known.state.apply(changeIn(value.change))
      known.version = value.version
      known.leaderEpoch = value.leaderEpoch
    }
    const more = (shares.get(name)?.state.bytes ?? 0) - bytesBefore
    group.bytes += more
    this.#bytes += more
    assert(this.#bytes >= 0, 'the memory of jobs is released as it was counted')
  }

  loaded(): void {
    if (this.#groups.size > 0) this.#parts.shareEvents.statesAppeared()
  }

  /** Each member and each state is an entry of its own: all together might be too long for one batch. */
  snapshot(): Written<ShareRecord>[] {
    const groups = [...this.#groups.values()]
    const shares = groups.flatMap(({ shares }) => [...shares.values()])
    return [
      groups.map(({ id, epoch }) => groupRecord(id, epoch)),
      ...groups.flatMap(memberRecords).map(record => [record]),
      ...shares.map(share => [shareRecord(share, true, storedChange(share.state.whole()))]),
    ].map(records => ({ records, transaction: null }))
  }

  /** {@link CoordinatorLog.write} */
  append(records: readonly ShareRecord[]): Promise<boolean> | null {
    const written = (): void => {
      for (const record of records) this.apply(record)
    }
    return this.#parts.log.write({ records, transaction: null }, { written })
  }

  /** Resolves with null when these records, and all before them, are committed. */
  async #commit(records: readonly ShareRecord[]): Promise<ShareError | null> {
    return (await this.append(records)) ? null : this.#parts.log.whyNot
  }

  /** Resolves with null when all that can be read here now is committed. */
  committed(): Promise<ShareError | null> {
    return this.#commit([])
  }

  // Requests of leaders.

  /**
   * Gives a state to the leader of this epoch, and fences all who have loaded it before. `start`: where the group begins if it
   * has no state there; null: it does not.
   */
  async load(
    key: SharePartitionKey,
    leaderEpoch: number,
    start: number | null,
  ): Promise<
    | { readonly version: number; readonly state: StoredChange | null }
    | ShareError
    | 'GROUP_ID_NOT_FOUND'
    | 'FENCED_LEADER_EPOCH'
  > {
    // Retention goes on when it hears that the group is gone. So that must be committed too.
    if (!this.#groups.has(key.group)) return (await this.committed()) ?? 'GROUP_ID_NOT_FOUND'
    const known = this.share(key)
    if (known === undefined && start === null) return (await this.committed()) ?? { version: 0, state: null }
    // The metadata here may lag, and a sweep would take the topic for a deleted one.
    if (this.#parts.topics.nameOf(key.topicId) === undefined) return 'COORDINATOR_NOT_AVAILABLE'
    if (known !== undefined && known.leaderEpoch > leaderEpoch) return 'FENCED_LEADER_EPOCH'

    const version = this.#fencing(known)
    const state = storedChange(known?.state.whole() ?? this.#fresh({ ...key, leaderEpoch, next: start! }))
    const change = known === undefined ? state : { ...state, jobs: [], ranges: [], deaths: null, ends: null }
    const committing = this.#commit([shareRecord({ key, version, leaderEpoch }, known === undefined, change)])
    this.#parts.shareEvents.statesAppeared()
    return (await committing) ?? { version, state }
  }

  /** Returns a version that no write can name. It grows with the time, since a state may be deleted and made again. */
  #fencing(known: LoadedShare | undefined): number {
    return Math.max((known?.version ?? 0) + 2, 1_000 * Math.floor(this.#parts.clock.epoch()))
  }

  #fresh(
    { next, leaderEpoch, ranges = [], removed = [], heldUntil = 0 }: ShareReset,
    known?: LoadedShare,
  ): ShareChange {
    const stateEpoch = Math.max((known?.state.progress.stateEpoch ?? 0) + 1, this.#fencing(known))
    return {
      // A purge grants no fresh burst.
      progress: {
        ...NO_PROGRESS,
        stateEpoch,
        nextOffset: next,
        nextEpoch: leaderEpoch,
        removed,
        heldUntil,
        allowedAtUs: known?.state.progress.allowedAtUs ?? 0,
      },
      ranges,
    }
  }

  /** Calls back with whether each write is taken, once that is committed. A repeat of the last write is taken again. */
  write(writes: readonly ShareWrite[], done: (areTaken: boolean[] | ShareError) => void): void {
    const { log } = this.#parts
    const records: ShareRecord[] = []
    const areTaken = writes.map(write => {
      const known = this.share(write)
      const { version, change } = write
      if (known?.version === version)
        records.push(
          shareRecord(
            { key: known.key, version: version + 1, leaderEpoch: known.leaderEpoch },
            false,
            change,
          ),
        )
      return known?.version === version || known?.version === version + 1
    })
    const written = (): void => {
      for (const record of records) this.apply(record)
    }
    const ended = (isCommitted: boolean): void => done(isCommitted ? areTaken : log.whyNot)
    if (!log.append({ records, transaction: null }, written, ended)) ended(false)
  }

  // Requests of operators.

  /** Returns why there cannot be a share group with this id; null: there is one, or may be. */
  creationFault(id: string): CreationError | null {
    if (this.#groups.has(id)) return null
    if (this.#parts.isConsumerGroup(id)) return 'GROUP_ID_NOT_FOUND'
    return this.#parts.mayAdd(id) ? null : 'POLICY_VIOLATION'
  }

  /** Replaces the states of these partitions, and makes the group if there is none. Their locks, backoffs and receipts are gone. */
  async reset(id: string, resets: readonly ShareReset[]): Promise<ShareError | CreationError | null> {
    const fault = this.creationFault(id)
    if (fault !== null) return fault
    const records = resets.map(reset => {
      const key = { group: id, topicId: reset.topicId, partition: reset.partition }
      const known = this.share(key)
      const share = { key, version: this.#fencing(known), leaderEpoch: NOT_LOADED }
      return shareRecord(share, true, storedChange(this.#fresh(reset, known)))
    })
    const committing = this.#replace(records, this.#groups.has(id) ? [] : [groupRecord(id, FIRST_EPOCH)], [])
    this.#parts.shareEvents.statesAppeared()
    return committing
  }

  /** Forgets the states of the group in these topics. */
  forget(id: string, topicIds: ReadonlySet<string>): Promise<ShareError | null> {
    return this.#replace(
      this.#tombstones(id).filter(({ key }) => topicIds.has(key.topicId)),
      [],
      [],
    )
  }

  /** Deletes a group with its states and members. */
  delete(id: string): Promise<ShareError | null> {
    return this.#replace(this.#tombstones(id), [], [groupRecord(id, null)])
  }

  #tombstones(id: string): PartitionRecord[] {
    const shares = this.#groups.get(id)?.shares.values() ?? []
    return Array.from(shares, ({ key }) => ({ kind: 'sharePartition', key, value: null }))
  }

  async #replace(
    records: readonly PartitionRecord[],
    before: readonly ShareRecord[],
    after: readonly ShareRecord[],
  ): Promise<ShareError | null> {
    const error = await this.#commit([...before, ...records, ...after])
    if (error === null) await this.#parts.shareEvents.replaced(records.map(({ key }) => key))
    return error
  }

  /** Forgets the states in topics that were deleted. Share groups themselves never expire. */
  sweep(): void {
    const { topics } = this.#parts
    const gone = [...this.#groups.keys()]
      .flatMap(id => this.#tombstones(id))
      .filter(({ key }) => topics.nameOf(key.topicId) === undefined)
    if (gone.length > 0) void this.#commit(gone)
  }
}

type PartitionRecord = ShareRecord & { readonly kind: 'sharePartition' }

/** `epoch` null: the record deletes the group. */
function groupRecord(group: string, epoch: number | null): ShareRecord {
  return { kind: 'shareGroup', key: { group }, value: epoch === null ? null : { epoch } }
}

function memberRecords({ id: group, members }: LoadedShareGroup): ShareRecord[] {
  return Array.from(members, ([memberId, value]) => ({
    kind: 'shareMember',
    key: { group, memberId },
    value,
  }))
}

function shareRecord(
  { key, version, leaderEpoch }: Omit<LoadedShare, 'state'>,
  isWhole: boolean,
  change: StoredChange,
): PartitionRecord {
  return { kind: 'sharePartition', key, value: { isWhole, version, leaderEpoch, change } }
}
