// The children of a job, and the tree of a flow.

import Type, { type Static } from 'typebox'
import { closed, Nullable } from './fields.ts'
import { CHILD_STATES, IF_FAILED } from './flow-limits.ts'
import { flag, positive, RunId, whole } from './job-fields.ts'
import { PHASES } from './job-phases.ts'
import { NameQuery } from './named-path.ts'
import { Pending } from './pending-schemas.ts'
import { STATUS_LIMITS } from './status-limits.ts'
import { JobId } from './status-schemas.ts'

const ChildState = Type.Enum([...CHILD_STATES], {
  description:
    'as its parent has last heard. open: unfinished, or failed and waited for. ignored: failed, and the parent runs',
})

export const ChildrenBody = Type.Object(
  {
    id: JobId,
    runId: Type.Optional(RunId),
    lock: Type.Optional(whole('of its running attempt')),
    state: Type.Optional(ChildState),
    after: Type.Optional(whole('the `next` of the last response')),
    skip: Type.Optional(whole('with `state`, in the place of `after`: the number of children to pass over')),
    limit: Type.Optional(positive('left out: 100. Large results end the page early', STATUS_LIMITS.page)),
  },
  closed,
)
export type ChildrenBody = Static<typeof ChildrenBody>

const ofChild = {
  queue: Type.String({ description: 'the name of its queue' }),
  id: Type.String({ description: 'of the job' }),
  reason: Nullable(Type.String({ description: 'why it has failed' })),
}

export const Child = Type.Object({
  ...ofChild,
  bullmqQueue: Type.Optional(Type.String({ description: "its queue's key in BullMQ" })),
  state: ChildState,
  ifFailed: Type.Enum([...IF_FAILED], { description: 'as it was added' }),
  hasFailed: Type.Boolean({ description: 'true also if it was removed' }),
  result: Nullable(Type.String({ description: 'what its handler has returned' })),
})
export type Child = Static<typeof Child>

export const ChildrenPage = Type.Object({
  children: Type.Array(Child, { description: 'in the order in which they were added' }),
  next: Nullable(whole('pass it as `after`; null: there are no more')),
  total: whole('of all that are meant'),
})
export type ChildrenPage = Static<typeof ChildrenPage>

const idOrRunId = { id: Type.Optional(JobId), runId: Type.Optional(RunId) }

export const FlowQuery = Type.Object({ ...NameQuery.properties, ...idOrRunId }, closed)

export const FlowJob = Type.Object({
  ...ofChild,
  displayName: Type.String({ description: 'of its queue, as its application calls it' }),
  name: Nullable(Type.String({ description: 'as it was sent; null: it has none, or is not shown' })),
  level: whole('0 for the job that was asked for. Each job follows its parent or a descendant of a sibling'),
  phase: Type.Enum([...PHASES, 'removed', 'unsent', 'unknown'], {
    description:
      'its state. unsent: its queue has not taken it yet. unknown: it is unfinished, and its queue does not answer or may not be read',
  }),
  isAwaited: Type.Boolean({ description: 'true: its parent still counts it as open' }),
  isQueuePaused: flag('true: its queue is paused'),
  children: whole('how many it has'),
  openChildren: whole('how many of those it waits for'),
  shownChildren: whole('how many of them are in this list'),
})
export type FlowJob = Static<typeof FlowJob>

export const FlowTree = Type.Object({
  jobs: Type.Array(FlowJob, {
    description:
      'up to 200. Of many children the failed and the unfinished ones are shown. Empty: there is no such job',
  }),
})
export type FlowTree = Static<typeof FlowTree>

export const CancelFlowBody = Type.Object(
  {
    ...idOrRunId,
    first: flag(
      'true: of several jobs with the id, an unfinished one, or else the newest. Left out: several are refused',
    ),
  },
  closed,
)
export const CancelledFlow = Type.Object({
  isChanged: Type.Boolean({ description: 'false: the job has no children' }),
  pending: Type.Optional(Pending),
})
