// To the leader of a schedule about many jobs at once.

import { Nullable } from 'dmq-wire/rest/fields'
import { PHASES } from 'dmq-wire/rest/job-phases'
import { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import { Pending } from 'dmq-wire/rest/pending-schemas'
import Type, { type Static } from 'typebox'
import { ListedStatus } from './listed-status.ts'
import { toSchedule } from './to-schedule.ts'

const number = Type.Number()

export const Tally = Type.Partial(Type.Record(Type.Enum(PHASES), number))
/** Jobs by their phases. */
export type Tally = Static<typeof Tally>

export const ShownEvents = Type.Object({ topicId: Type.String(), ends: Type.Array(number), unread: number })
/** The unread events of a count, and where the partitions of their topic ended. */
export type ShownEvents = Static<typeof ShownEvents>

export const Shown = Type.Object({ at: number, events: Type.Optional(ShownEvents) })
/** When somebody was shown the count of a change, by the clock of the queue. */
export type Shown = Static<typeof Shown>

export const Boundary = Type.Object({ offset: number, sequence: number, shown: Type.Optional(Shown) })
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
    now: number,
    tally: Tally,
    left: number,
    spared: number,
    idTaken: number,
    relatives: Type.Array(Relatives),
    tooLarge: Type.Optional(Type.Object({ count: number, reason: Type.String() })),
    pending: Type.Optional(Pending),
  }),
)

/** A page of the jobs in several states, from an index in the selection of the list with this id. `lost`: the leader does not know that list. */
export const listWhole = toSchedule(
  'tracked-list-whole',
  {
    id: Type.String(),
    phases: Type.Array(Type.Enum(PHASES)),
    from: number,
    limit: number,
    valueBytes: number,
    keyHash: Type.Optional(number),
  },
  Type.Union([
    Type.Literal('lost'),
    Type.Object({
      jobs: Type.Array(ListedStatus),
      next: Nullable(number),
      lacksJobs: Type.Optional(Type.Boolean()),
    }),
  ]),
)
