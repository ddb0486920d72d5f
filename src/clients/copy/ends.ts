import type { Loan } from '../../shared/base/memory-pool.ts'
import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import type { BackupFacts } from '../../shared/protocol/kafka/backup-facts.ts'
import type { LastRecord } from '../../shared/protocol/kafka/copied-batches.ts'
import type { AbortedFrom } from '../../shared/protocol/kafka/fetched-batches.ts'
import type { CopiedGroup, CopiedShare, Piece } from '../../shared/protocol/rest/copy-schemas.ts'
import type { TimeSpan } from './inexact-times.ts'
import { Later } from './patience.ts'

export type Config = Readonly<Record<string, string>>

export const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`

/**
 * `end`: the last stable offset. `written`: the high watermark; it is above `end` only while a transaction is open.
 * `lane`: partitions with the same one are read together.
 */
export type SourcePartition = {
  readonly start: number
  readonly end: number
  readonly written: number
  readonly lane: number
  /** Why it cannot be read now. Its offsets are unknown then, and 0. */
  readonly away?: string
}

export type SourceTopic = {
  readonly name: string
  /** The ids of the cluster and of the topic that the records were first written to. */
  readonly origin: string
  readonly replicationFactor: number
  readonly partitions: readonly SourcePartition[]
  /** Only a backup has this. */
  readonly moments?: Moments
  /** Set if `--keep` has compacted it. Its records up to an earlier time than this are not all there. */
  readonly exactFrom?: number | undefined
  /** The same for the times in which its source has compacted what a backup had yet to read. */
  readonly inexact?: readonly TimeSpan[] | undefined
}

/** Epoch milliseconds; null: never, or not known. */
export type Moments = {
  /** The copy of a topic has everything that its source had at this time. */
  readonly wholeAt: number | null
  /** At this time the source stood still, and every partition of the copy ends where it ended then. */
  readonly stillAt: number | null
}

/** `oldest`: the time of its oldest record; null: there is none. `bytes`: of its largest partition, as far as that is known. */
export type TopicFacts = {
  readonly config: Config
  readonly oldest: number | null
  readonly bytes: number
  readonly warning?: string
}

export type SourceGroup = CopiedGroup & {
  readonly hasMembers: boolean
  /** True: an open transaction has committed offsets for it. */
  readonly isInTransaction?: boolean
  /** Set for a share group. It has no `offsets`. */
  readonly shares?: SourceShares
}

export type CopiedShareGroup = {
  readonly groupId: string
  /** Null: the source has not told. */
  readonly config: Config | null
  /** Also those in which it has not begun. */
  readonly topics: readonly string[]
  readonly partitions: readonly CopiedShare[]
}

export type SourceShares = Pick<CopiedShareGroup, 'config' | 'topics'> & {
  /** `lag` is set if the source does not tell its jobs: `next` is the first unfinished offset then. -1: it is not known. */
  readonly partitions: readonly (CopiedShare & { readonly lag?: number })[]
  readonly notes: readonly string[]
  /** True: it is a queue whose workers run jobs, or have waited for some a moment ago, or whose leader does not answer. */
  readonly hasWorkers?: boolean
}

/** `unsupported`: the target has no share groups. */
export type ShareGroupSet = {
  readonly outcome: 'set' | 'withMembers' | 'leftAlone' | 'unsupported'
  readonly notes: readonly string[]
}

/** Some coordinators of the source cannot answer. `groups`: those of the others. */
export class GroupsIncomplete extends Later {
  readonly groups: readonly SourceGroup[]

  constructor(why: string, groups: readonly SourceGroup[]) {
    super(why)
    this.groups = groups
  }
}

/** The offsets from `from` up to `to`, which is not one of them. */
export type OffsetRange = { readonly from: number; readonly to: number }

export const rangeText = ({ from, to }: OffsetRange): string => `offsets ${from} to ${to - 1}`

/** `epoch`: the leader epoch of the last batch that was read; -1: none. */
export type Wanted = TopicPartition & {
  readonly offset: number
  readonly epoch: number
  readonly origin: string
}

export type Read =
  | {
      readonly kind: 'batches'
      readonly batches: readonly Buffer[]
      readonly aborted: readonly AbortedFrom[]
    }
  /** The source has lost its tail, from `from` on. */
  | { readonly kind: 'diverged'; readonly from: number }
  | { readonly kind: 'outOfRange' }
  /** A backup cannot give the offsets from the wanted one up to `to`. */
  | { readonly kind: 'damaged'; readonly to: number; readonly why: string }
  /** The source has no such topic now, or another one of that name, or no leader for the partition. */
  | { readonly kind: 'gone' }
  | { readonly kind: 'later'; readonly why: string }
  | { readonly kind: 'failed'; readonly why: string }

/** Where records come from. Methods throw {@link FatalError} for what trying again cannot mend, and other errors for what it may. */
export interface Source {
  /** True: it may compact between two runs. */
  readonly isCluster: boolean
  /** Set for a backup that is read by its spare manifest, which may be older: says why. */
  readonly damage?: string | undefined
  /**
   * `names`: topics that have to be there. `refused`: a line for each one that is not. `asksAll`: every broker is asked,
   * because one that is cut off from its cluster shows an old state.
   */
  topics(
    isWanted: (name: string) => boolean,
    names: readonly string[],
    asksAll?: boolean,
  ): Promise<{ readonly topics: SourceTopic[]; readonly refused: string[] }>
  /** A text says why they cannot be had. */
  facts(topic: SourceTopic): Promise<TopicFacts | string>
  /** Throws {@link GroupsIncomplete} unless these are all. */
  groups(): Promise<SourceGroup[]>
  /** Commands of `dmq` for the ACLs, quotas and configs of the cluster. */
  settings(): Promise<readonly string[]>
  /** Null: it does not tell, as Apache Kafka does not. */
  backupFacts?(): Promise<BackupFacts | null>
  /** Returns something for each, in the same order: `bytesMax` in all, or one batch. Batches are good until `loan` ends. */
  read(wanted: readonly Wanted[], bytesMax: number, loan?: Loan): Promise<Read[]>
  close(): void
}

/** What a target has of a topic. `origin` null: it is no copy. `copiedAt`: when it was last up to date, if that is known. */
export type TargetTopic = {
  readonly origin: string | null
  readonly partitions: number
  readonly replicationFactor: number
  readonly config: Config
  readonly copiedAt?: number | undefined
}
/** `replicationFactor` is that of the source. In a cluster a topic gets the default there if that is more, unless the user has chosen a number. */
export type Replicas = Pick<SourceTopic, 'replicationFactor'> & {
  readonly chosenReplicas?: number | undefined
}

export type NewTopic = Pick<SourceTopic, 'name' | 'origin' | 'exactFrom' | 'inexact'> &
  Replicas & {
    readonly config: Config
    readonly partitions: number
  }
/** `end` undefined: ask again. `isAppended` false: the log did not end where the piece begins. An older target does not say. */
export type Appended = {
  readonly end?: number
  /** Only a cluster tells where its log begins. */
  readonly start?: number
  readonly isAppended?: boolean
  readonly last?: LastRecord
  readonly why?: string
}

/** A topic whose copy is up to date. `starts`: where its partitions begin at the source. */
export type WholeTopic = Moments & { readonly name: string; readonly starts: readonly number[] }

export type Commit = {
  readonly settings?: readonly string[]
  readonly facts?: BackupFacts
  /** With `facts`: the topics that the source has shown in this round. */
  readonly shown?: readonly SourceTopic[]
  readonly whole?: readonly WholeTopic[]
  /** By the names of queue logs: a further span for {@link SourceTopic.inexact}. */
  readonly inexact?: ReadonlyMap<string, TimeSpan>
}

export type GroupUpdate = {
  readonly groups: readonly CopiedGroup[]
  /** In these topics the groups have no other offsets than the given ones. */
  readonly topics: readonly string[]
  /** False: a cluster only moves offsets forward. */
  readonly isExact: boolean
}

/** The groups that were left alone, and those that have read further at the target than the update says. */
export type GroupsLeft = { readonly withMembers: readonly string[]; readonly ahead: readonly string[] }

/** The target has lost what was appended since its last commit. Its ends have to be asked for again. */
export class AppendsLost extends Later {}

/** Reads offsets again from the source. Returns batches that cover exactly these, or why they cannot be had. */
export type Refetch = (range: OffsetRange) => Promise<readonly Buffer[] | string>

/** Finds and mends damage in a backup. Nothing is appended meanwhile. */
export interface Repair {
  /** Reads back some files of these partitions. */
  findDamage(places: readonly TopicPartition[]): Promise<void>
  /** True: damage is known, from that, from `--verify`, or from the preparation of an append. */
  isDamaged(place: TopicPartition): boolean
  /** Returns a line for each damage that stays. */
  repair(place: TopicPartition, refetch: Refetch): Promise<string[]>
  /** Replaces the files that begin before an offset with what the source has left of them. Returns why it cannot; null: it has. */
  renew(place: TopicPartition, before: number, refetch: Refetch): Promise<string | null>
}

/** Where records go. Errors as for {@link Source}. */
export interface Target {
  /** True: it has a retention, and its own set of configs. */
  readonly isCluster: boolean
  /** A cluster repairs itself from its replicas, and has none. */
  readonly repair?: Repair
  topics(): Promise<ReadonlyMap<string, TargetTopic>>
  /** Returns how many replicas a new topic gets. */
  replicasFor(topic: Replicas): number
  /** For a dry run: returns a line for everything that a commit would delete of this topic. */
  deletionsIn?(topic: NewTopic, starts: readonly number[], oldest: number | null): Promise<string[]>
  /** Creates the topic, or gives it more partitions. `tell` hears of configs that the target does not take. */
  ensure(topic: NewTopic, isNew: boolean, tell?: (note: string) => void): Promise<void>
  /** Returns something for each piece, in the same order, and keeps no batch. Null: the topic takes no more. */
  append(topic: string, origin: string, pieces: readonly Piece[]): Promise<Appended[] | null>
  /** In a backup they count with the next commit. */
  setGroups(update: GroupUpdate): Promise<GroupsLeft>
  /** Replaces its state in these partitions. */
  /** `followsRename`: the group keeps its name, and its topic does not. */
  setShareGroup(group: CopiedShareGroup, followsRename?: boolean): Promise<ShareGroupSet>
  /** Reads the consumer groups back. */
  groups(): Promise<CopiedGroup[]>
  /** Makes what was appended count. Throws {@link AppendsLost}. */
  commit(state: Commit): Promise<void>
  /** Opens a topic for other writers. */
  promote(topic: string): Promise<void>
  /** Throws `Later` unless every broker knows of all that was promoted. One that is late would refuse producers for good, and take more copies. */
  assertPromoted(): Promise<void>
  close(): Promise<void>
}
