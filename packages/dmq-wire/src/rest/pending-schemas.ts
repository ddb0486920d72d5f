// A change of a flow is stored in one queue, and then reaches the others. These say what is left of that.

import Type, { type Static } from 'typebox'
import { closed } from './fields.ts'
import { flag, object, optional, whole } from './job-fields.ts'

const numbers = (description: string) => Type.Array(Type.Number(), { maxItems: 10_000, description })

export const AwaitedChange = object('names what is waited for. Pass it on unchanged', {
  families: numbers('the sets of children that are to hear of the change'),
  reports: numbers('the reports that parents are to get'),
  upTo: optional(
    object('also all that were stored in a stretch of the log', {
      from: whole('its first offset'),
      end: whole('the offset behind it'),
      family: whole('the last set of children'),
    }),
  ),
  removes: flag('true: the change takes jobs away, so a queue that is deleted has nothing to hear'),
})
export type AwaitedChange = Static<typeof AwaitedChange>

export const Pending = Type.Object(
  {
    awaited: AwaitedChange,
    count: whole('about how many jobs have yet to hear of it'),
    fault: optional(Type.String({ description: 'why a queue does not take it. Left out: it is on its way' })),
    isStuck: flag('true: that queue is full or missing'),
    isForbidden: flag('true: all else is done, and the rest lies in a queue that the caller may not manage'),
  },
  {
    description:
      'the change is stored, but not all queues of its flow have applied it yet. The cluster goes on by itself; `/flow/wait` waits for that',
  },
)
export type Pending = Static<typeof Pending>

export const AwaitFlowBody = Type.Object({ awaited: optional(AwaitedChange) }, closed)
export const AwaitedFlow = Type.Object({ pending: optional(Pending) })
export type AwaitedFlow = Static<typeof AwaitedFlow>
