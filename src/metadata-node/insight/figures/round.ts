import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import type {
  CoordinatedGroups,
  GroupFigures,
  LedTopics,
  TimeSums,
} from '../../../shared/protocol/rest/figure-schemas.ts'
import type { PositionsAnswer } from '../../../shared/protocol/rest/group-schemas.ts'

export type CommittedAt = { readonly topic: string; readonly partition: number; readonly offset?: number }
export type Position = CommittedAt & {
  readonly start: number
  readonly end: number
  readonly ageMs: number
  /** Set if an offset was asked. */
  readonly lag?: number
} & Pick<
    PositionsAnswer['positions'][number],
    'next' | 'retentionMs' | 'uncountedMs' | 'retentionBytesUsed' | 'missedReads'
  >

/** What the storage nodes are asked. Null, or a position that is left out: there was no answer. */
export type StorageNodes = {
  topics(brokerId: number): Promise<LedTopics | null>
  groups(brokerId: number): Promise<CoordinatedGroups | null>
  queues(brokerId: number): Promise<readonly QueueRow[] | null>
  positions(wanted: readonly CommittedAt[]): Promise<Position[]>
}

/** `written` counts records and `readBytes` what clients have fetched; neither goes back. `rate`: the growth of `written` in a second. */
export type Flow = {
  readonly written: number
  readonly readBytes: number
  readonly rate: number | null
  readonly bytes: number | null
}
export type TopicSize = Flow & { readonly records: number | null; readonly lastRecordAt: number | null }
/** How far a group lags in one topic, and what it has lost there. */
export type TopicLag = Pick<GroupFigures, 'lag'> & {
  readonly topic: string
  readonly retentionUsed: number | null
  readonly lostOffsets: number
}
export type GroupLag = Omit<GroupFigures, 'lagRate'> & { readonly byTopic: readonly TopicLag[] }

/** What the storage nodes have said at one time. A topic is left out unless all its leaders have answered. */
export type Round = {
  readonly time: number | null
  readonly cluster: Flow
  readonly brokers: ReadonlyMap<number, Flow>
  /** By topic id. */
  readonly topics: ReadonlyMap<string, TopicSize>
  readonly groups: readonly GroupLag[]
  readonly queues: readonly QueueRow[]
  /** By queue. They do not go back. */
  readonly jobTimes: ReadonlyMap<string, TimeSums>
  readonly silent: readonly number[]
}

export const NO_ROUND: Round = {
  time: null,
  cluster: { written: 0, readBytes: 0, rate: null, bytes: null },
  brokers: new Map(),
  topics: new Map(),
  groups: [],
  queues: [],
  jobTimes: new Map(),
  silent: [],
}
