import type { Loan } from '../base/memory-pool.ts'
import type { LastRecord } from '../protocol/kafka/copied-batches.ts'
import type { AbortedFrom } from '../protocol/kafka/fetched-batches.ts'
import type { CopiedGroup, Piece } from '../protocol/rest/copy-schemas.ts'

export type Config = Readonly<Record<string, string>>
export type Place = { readonly topic: string; readonly partition: number }

export const nameOf = ({ topic, partition }: Place): string => `${topic}-${partition}`

/** `end`: that of what is committed and in no open transaction. `written`: that of all. `lane`: partitions with the same one are read together. */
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
}

/** `oldest`: the time of its oldest record; null: there is none. `bytes`: of its largest partition, as far as that is known. */
export type TopicFacts = {
  readonly config: Config
  readonly oldest: number | null
  readonly bytes: number
  readonly warning?: string
}

export type SourceGroup = CopiedGroup & { readonly hasMembers: boolean }

/** `epoch`: the leader epoch of the last batch that was read; -1: none. */
export type Wanted = Place & { readonly offset: number; readonly epoch: number; readonly origin: string }

export type Read =
  | {
      readonly kind: 'batches'
      readonly batches: readonly Buffer[]
      readonly aborted: readonly AbortedFrom[]
    }
  /** The source has lost its tail, from `from` on. */
  | { readonly kind: 'diverged'; readonly from: number }
  | { readonly kind: 'outOfRange' }
  /** The source has no such topic now, or another one of that name, or no leader for the partition. */
  | { readonly kind: 'gone' }
  | { readonly kind: 'later'; readonly why: string }
  | { readonly kind: 'failed'; readonly why: string }

/** Where records come from. Methods throw {@link FatalError} for what trying again cannot mend, and other errors for what it may. */
export interface Source {
  /** True: it may compact between two runs. */
  readonly isCluster: boolean
  /** `names`: topics that have to be there. `refused`: a line for each one that is not. */
  topics(
    isWanted: (name: string) => boolean,
    names: readonly string[],
  ): Promise<{ readonly topics: SourceTopic[]; readonly refused: string[] }>
  /** A text says why they cannot be had. */
  facts(topic: SourceTopic): Promise<TopicFacts | string>
  groups(): Promise<SourceGroup[]>
  /** Commands of `dmq` for the ACLs, quotas and configs of the cluster. */
  settings(): Promise<readonly string[]>
  /** Returns something for each, in the same order: `bytesMax` in all, or one batch. Batches are good until `loan` ends. */
  read(wanted: readonly Wanted[], bytesMax: number, loan?: Loan): Promise<Read[]>
  close(): void
}

/** What a target has of a topic. `origin` null: it is no copy. `copiedAt`: when it was last up to date, if that is known. */
export type TargetTopic = {
  readonly origin: string | null
  readonly partitions: number
  readonly copiedAt?: number | undefined
}
export type NewTopic = Pick<SourceTopic, 'name' | 'origin' | 'replicationFactor'> & {
  readonly config: Config
  readonly partitions: number
}
/** `end` undefined: ask again. */
export type Appended = { readonly end?: number; readonly last?: LastRecord; readonly why?: string }

/** Where records go. Errors as for {@link Source}. */
export interface Target {
  /** True: it has a retention, and its own set of configs. */
  readonly isCluster: boolean
  topics(): Promise<ReadonlyMap<string, TargetTopic>>
  /** Creates the topic, or gives it more partitions. */
  ensure(topic: NewTopic, isNew: boolean): Promise<void>
  /** Returns something for each piece, in the same order, and keeps no batch. Null: the topic takes no more. */
  append(topic: string, origin: string, pieces: readonly Piece[]): Promise<Appended[] | null>
  /** Makes what was appended count, with these groups. `whole`: topics that are up to date. Returns the groups that were left alone. */
  commit(state: {
    readonly groups?: readonly CopiedGroup[]
    readonly settings?: readonly string[]
    readonly whole?: readonly string[]
  }): Promise<string[]>
  /** Opens a topic for other writers. */
  promote(topic: string): Promise<void>
  /** Throws `Later` unless every broker knows of all that was promoted. One that is late would refuse producers for good, and take more copies. */
  assertPromoted(): Promise<void>
  close(): Promise<void>
}
