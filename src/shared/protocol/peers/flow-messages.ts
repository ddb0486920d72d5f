// Between the leaders of the schedules that have the jobs of a flow.

import { Nullable } from 'dmq-wire/rest/fields'
import { ChildrenBody, ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { AwaitedFlow, AwaitFlowBody, Pending } from 'dmq-wire/rest/pending-schemas'
import { Content } from 'dmq-wire/rest/record-schemas'
import Type, { type Static } from 'typebox'
import { Reach, toSchedule } from './to-schedule.ts'

const { Optional: optional } = Type
const number = Type.Number()
const text = Type.String()

/** What a child knows of its parent, which is in the queue of the sender. */
const parent = Type.Object({
  id: text,
  family: number,
  token: text,
  round: number,
  awaitsRetry: Type.Boolean(),
  resultBytesMax: number,
  bullmqQueue: optional(text),
  branch: optional(text),
})

/** `jobs`: the child, and then its descendants. Left out: it is thought to be there. `isOrphan`: its parent is gone. */
const Add = Type.Object({
  type: Type.Literal('add'),
  id: text,
  parent,
  jobs: optional(Type.Array(Descendant)),
  isOrphan: optional(Type.Boolean()),
})
const Order = Type.Object({
  type: Type.Enum(['remove', 'cancel', 'removeWaiting']),
  id: text,
  token: text,
  /** Of its link. Release 0.7 leaves it out. */
  round: optional(number),
  /** A repeat with this number only asks whether the descendants of the child have heard of it. */
  serial: optional(number),
  reach: optional(Reach),
})
/** `id`: of the child. */
const Report = Type.Object({
  type: Type.Literal('report'),
  id: text,
  family: number,
  token: text,
  round: number,
  outcome: Type.Enum(['open', 'completed', 'failed', 'removed', 'lost', 'detached']),
  reason: optional(text),
  result: optional(text),
  takesParent: optional(Type.Boolean()),
  isRedriven: optional(Type.Boolean()),
  /** With it the report says nothing of its child, and is only passed up. */
  probe: optional(Type.Object({ queue: text, id: text, token: text, hops: number })),
})
/** Asks whether the links of a child's family have taken effect. It changes nothing. */
const Ask = Type.Object({ type: Type.Literal('ask'), family: number })
const FlowItem = Type.Union([Add, Order, Report, Ask])
export type FlowItem = Static<typeof FlowItem>

/** The links of a family that have yet to take effect. */
const Left = Type.Pick(Pending, ['count', 'fault', 'isStuck'])
export type Left = Static<typeof Left>

/**
 * `missing`: there is no such child. `later`: it is to be sent again; `full` says why, if that may take long. `refused`: for good.
 * `below`: the child has it, and not all its descendants. An order is sent again, and of an add the `family` is asked about. `unreached`: done, except in this queue.
 */
const FlowResult = Type.Union([
  Type.Enum(['done', 'missing', 'later']),
  Type.Object({ full: text }),
  Type.Object({ refused: text }),
  Type.Object({ below: Left, family: optional(number) }),
  Type.Object({ unreached: text }),
])
export type FlowResult = Static<typeof FlowResult>

/**
 * Each request is sent once. It is refused, with `results` null, unless the receiver has its `session` with no higher `sequence`, or
 * has the session that it `replaces`. The messages `about` links and about reports each have a session. The response has the one that the receiver has; empty: none.
 */
export const carryFlows = toSchedule(
  'flow-carry',
  {
    from: text,
    about: Type.Enum(['links', 'reports']),
    session: text,
    replaces: optional(text),
    sequence: number,
    items: Type.Array(FlowItem),
  },
  Type.Object({ session: text, results: Nullable(Type.Array(FlowResult)) }),
)

export const awaitFlows = toSchedule('flow-wait', AwaitFlowBody.properties, AwaitedFlow)

/** `ids`: of the children with that key. Room is held under `ticket`, but only if `isSend`: a job's later children need none. */
const KeyCapacityRequest = Type.Object({
  flows: Type.Array(
    Type.Object({
      ticket: text,
      isSend: Type.Boolean(),
      parts: Type.Array(Type.Object({ key: Content, ids: Type.Array(text) })),
    }),
  ),
  givesBack: Type.Array(text),
})
export type KeyCapacityRequest = Static<typeof KeyCapacityRequest>

/** The response says for each flow why its children do not fit into the limits of their keys. */
export const holdKeyCapacity = toSchedule(
  'flow-key-room',
  KeyCapacityRequest.properties,
  Type.Array(Nullable(Type.Required(ChangeResult).properties.error)),
)

export const readChildren = toSchedule(
  'flow-children',
  { body: ChildrenBody },
  Type.Union([ChildrenPage, Type.Enum(['unknownJob', 'lockLost'])]),
)
