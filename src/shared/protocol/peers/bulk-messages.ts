// To the leader of a schedule about many jobs at once.

import Type, { type Static } from 'typebox'
import { Nullable } from '../rest/fields.ts'
import { PHASES } from '../rest/job-phases.ts'
import { DeadFilter } from '../rest/letter-schemas.ts'
import { toSchedule } from './to-schedule.ts'
import { FollowUp, LeftLetter, ListedStatus } from './tracked-fields.ts'

const number = Type.Number()

export const Tally = Type.Partial(Type.Record(Type.Enum(PHASES), number))
/** Jobs by their phases. */
export type Tally = Static<typeof Tally>

export const Boundary = Type.Object({ offset: number, sequence: number })
/** The end of the schedule's log and its last sequence number when a bulk change began. Both hold at each later leader. */
export type Boundary = Static<typeof Boundary>

export const Relatives = Type.Object({
  queue: Type.String(),
  relation: Type.Enum(['parent', 'child']),
  jobs: number,
  ids: Type.Array(Type.String()),
})
/** So many `jobs` have their parent, or unfinished children, in a queue. `ids`: of some of those parents. */
export type Relatives = Static<typeof Relatives>

const Wanted = Type.Object({
  action: Type.Enum(['retry', 'remove', 'purge']),
  phases: Type.Array(Type.Enum(PHASES)),
  filter: Type.Optional(DeadFilter),
  /** True: also the jobs whose records lie in the topic. Else the caller looks at those, since only the topic knows their exact phases. */
  takesQueued: Type.Boolean(),
  /** True: also the dead jobs that have dead letters. They are not counted, since the caller counts the letters. */
  takesLettered: Type.Boolean(),
  /** The jobs that have failed before this time have lost their dead letters. */
  lettersSince: Type.Optional(number),
  /** True: the caller drops ranges of records between its first and its last pass through the statuses. */
  dropsRecords: Type.Optional(Type.Boolean()),
  /** True: the reserved ids of unique jobs are freed too. */
  freesIds: Type.Optional(Type.Boolean()),
  /**
   * Only the jobs that have got their statuses from records since this offset. With `droppedBefore`, also those whose records the caller
   * has just dropped and counted, which lie before these offsets.
   */
  adoptedSince: Type.Optional(number),
  droppedBefore: Type.Optional(Type.Array(number)),
  /** The caller has removed all matching records before these offsets, also those that workers had locked. */
  removedBefore: Type.Optional(Type.Array(number)),
})
export type Wanted = Static<typeof Wanted>

/**
 * One step of a purge, a bulk retry or a bulk removal. The first has no `boundary`, and only selects the jobs. `tally`: all that the change
 * has done so far, so a step can be repeated. `left`: how many jobs it still has to look at.
 */
export const changeMany = toSchedule(
  'tracked-change-many',
  {
    id: Type.String(),
    wanted: Wanted,
    isDryRun: Type.Boolean(),
    boundary: Type.Optional(Boundary),
    tally: Tally,
  },
  Type.Object({
    boundary: Boundary,
    tally: Tally,
    left: number,
    spared: number,
    idTaken: number,
    relatives: Type.Array(Relatives),
    followUps: Type.Array(FollowUp),
    leftLetters: Type.Array(LeftLetter),
  }),
)

/** `lost`: the list has begun at another leader, or has rested for too long. */
const Lost = Type.Literal('lost')

/**
 * Lists the unfinished jobs, each once. `from` null: the first ones, and the leader remembers nothing. Else their index in the selection
 * that the first such request makes. `changedSince`: that has only the jobs that were written since this offset.
 */
export const listUnfinishedStatuses = toSchedule(
  'tracked-list-unfinished',
  {
    id: Type.String(),
    page: number,
    from: Nullable(number),
    limit: number,
    valueBytes: number,
    keyHash: Type.Optional(number),
    changedSince: Type.Optional(number),
  },
  Type.Union([
    Lost,
    Type.Object({ boundary: Boundary, jobs: Type.Array(ListedStatus), next: Nullable(number) }),
  ]),
)

export const Traces = Type.Object({
  names: Type.Array(Type.String()),
  /** A name for its partition, and an offset. */
  record: Type.Optional(Type.Object({ partition: Type.String(), offset: number })),
})
/** By these a list knows a job again that has moved to another source. */
export type Traces = Static<typeof Traces>

/** Asks which of the `asked` jobs the pages before this one have shown, and notes that this page shows the `shown` ones. */
export const compareListed = toSchedule(
  'tracked-list-compare',
  { id: Type.String(), page: number, asked: Type.Array(Traces), shown: Type.Optional(Type.Array(Traces)) },
  Type.Union([Lost, Type.Array(Type.Boolean())]),
)

/** An operator has removed this record, which a worker may have locked. From the response on, it gets no status. */
export const noteRemovedRecord = toSchedule(
  'tracked-record-removed',
  { partition: number, offset: number },
  Type.Boolean(),
)
