// All that can be asked of the leader of a queue's jobs, from this node or another. Each call throws `NotLeaderOrNotReady`.

import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { PeerMessage } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Begun } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { SlotKind } from '../../broker/peer-client.ts'
import type { Stepped } from '../bulk/bulk-changes.ts'
import { readChildren } from '../flows/read-children.ts'
import { endAll } from '../job-store/changes/acknowledgements.ts'
import { holdCapacity } from '../job-store/keys/key-cap.ts'
import { setKey } from '../job-store/keys/key-rows.ts'
import { listKeys, viewOfKey } from '../job-store/keys/key-views.ts'
import { listStatuses } from '../job-store/reads/phases.ts'
import { eventsAfter, read } from '../job-store/reads/views.ts'
import { replay, skipUnread } from '../subscription/operations.ts'
import { changeJobs, rowsOf } from './change-jobs.ts'
import type { JobLeader } from './job-leader.ts'

export type LeaderCall<Request, Response> = {
  readonly message: PeerMessage<Request, Response | null>
  /** `left`: only a caller at this node has it. */
  readonly serve: (leader: JobLeader, request: Request, left?: EndSignal) => Promise<Response>
  /** True: its caller does not wait for another leader, and sees to a repeat itself. */
  readonly isAskedOnce?: true
  readonly slots?: SlotKind
}

function call<Request, Response>(
  message: PeerMessage<Request, Response | null>,
  serve: NoInfer<LeaderCall<Request, Response>['serve']>,
  options: Pick<LeaderCall<Request, Response>, 'isAskedOnce' | 'slots'> = {},
): LeaderCall<Request, Response> {
  return { message, serve, ...options }
}

const ONCE = { isAskedOnce: true } as const

export const LEADER_CALLS = {
  // Senders and workers.
  change: call(messages.changeTracked, changeJobs),
  /** With `left`, it waits for jobs. */
  take: call(
    messages.takeJobs,
    ({ direct }, request, left) => direct.take(left ? { ...request, left } : request),
    ONCE,
  ),
  /** Its caller sees to the follow-ups. */
  end: call(messages.endAttempts, ({ store, direct, history, onTopic }, { endings }) =>
    store.committed(async () => {
      const changed = await endAll(store, ended => direct.endDropped(({ lock }) => lock === ended), endings)
      onTopic?.lastEnds.add(changed.followUps)
      if (history.isTrimAsked) await history.trimAsAsked()
      return changed
    }),
  ),
  giveBack: call(messages.giveBackDirect, ({ direct }, { worker, call }) =>
    direct.giveBack(worker, call).then(() => true),
  ),
  hold: call(messages.holdDirect, ({ direct }, { holdMs }) => direct.hold(holdMs).then(() => true)),
  presence: call(messages.tellPresence, async ({ present, store }, { body }) =>
    present.tell(body, store.broker.clock.monotonic()),
  ),

  // Readers.
  read: call(messages.readTracked, ({ store }, { body }) => store.committed(() => read(store, body))),
  children: call(messages.readChildren, ({ store }, { body }) =>
    store.committed(() => readChildren(store, body)),
  ),
  events: call(messages.readEvents, ({ store, readers }, { after, wakes }) => {
    if (wakes >= 0) readers.add(wakes)
    // A deposed leader does not know its successor's cursors, and would send their readers back to the first event.
    return store.committed(
      () => eventsAfter(store, after),
      ({ hasGap }) => hasGap,
    )
  }),

  // Operators.
  list: call(messages.listStatuses, async ({ store, migration }, request) => {
    const isOfDead = 'phase' in request.which ? request.which.phase === 'dead' : !('ids' in request.which)
    const lacksJobs = isOfDead && !(await migration.isWhole())
    return { ...(await listStatuses(store, request)), ...(lacksJobs && { lacksJobs }) }
  }),
  listUnfinished: call(messages.listUnfinishedStatuses, ({ lists }, asked) => lists.page(asked)),
  compareListed: call(messages.compareListed, async ({ lists }, asked) => lists.compare(asked)),
  /** Its caller sees to the follow-ups and the dead letters. */
  changeMany: call(messages.changeMany, async ({ store, bulkChanges, migration, onTopic }, step) => {
    const { wanted } = step
    if (step.boundary === undefined && wanted.phases.includes('dead')) await migration.requireDeadJobs()
    const work = (): Promise<Stepped> => bulkChanges.step(step)
    if (onTopic === null) return work()
    const stepped = await (wanted.dropsRecords ? onTopic.reconciler.duringPurge(step, work) : work())
    const areRecordsNext =
      stepped.left === 0 &&
      (wanted.dropsRecords || wanted.removedBefore !== undefined) &&
      wanted.droppedBefore === undefined
    // A dead job that is purged must not get its dead letter.
    const ends = (areRecordsNext ? onTopic.lastEnds.recent() : []).filter(
      ({ type }) => type !== 'reject' || !wanted.phases.includes('dead'),
    )
    // An end that is not committed must not finish its record.
    if (ends.length > 0) await store.caughtUp()
    return { ...stepped, followUps: [...stepped.followUps, ...ends] }
  }),
  noteRemovedRecord: call(messages.noteRemovedRecord, async ({ store }, position) => {
    store.removedRecords.addOne(position)
    // A transaction that is under way may have given it a status.
    return store.committed(() => store.write(() => true))
  }),
  listKeys: call(messages.listKeys, ({ store }, { asked }) => listKeys(store, asked)),
  setKey: call(messages.setKey, ({ store }, { body }) =>
    store.committed(async () => {
      const isSet = await store.write(transaction => setKey(transaction, body))
      return isSet ? viewOfKey(store, body) : 'noRoom'
    }),
  ),

  // About the subscription.
  wake: call(messages.wakeSubscription, async ({ direct }) => {
    void direct.subscription.look()
    return true
  }),
  cursor: call(messages.showCursor, ({ direct }) => direct.subscription.committed()),
  skipUnread: call(messages.skipUnread, ({ direct }, { filter }) => skipUnread(direct.subscription, filter)),
  replay: call(messages.replayEvents, ({ direct }, { body }) => replay(direct.subscription, body)),

  // The leaders of other queues, about flows.
  carryFlows: call(
    messages.carryFlows,
    async ({ flows, direct, freeCapacity }, request) => {
      const rows = request.items.reduce((sum, item) => sum + (item.type === 'add' ? rowsOf(item.jobs) : 0), 0)
      if (rows > 0) await freeCapacity(rows)
      if (rows > 0) await direct.barriers.raise()
      return flows.inbox.take(request)
    },
    { ...ONCE, slots: 'flowCarry' },
  ),
  flushFlows: call(messages.flushFlows, ({ flows }) => flows.delivered().then(() => true), {
    ...ONCE,
    slots: 'flowFlush',
  }),
  holdKeyCapacity: call(messages.holdKeyCapacity, ({ store }, asked) => holdCapacity(store, asked), ONCE),

  // Workers that have locked records of the topic. In a direct queue they give those back, and the cursor gets them.
  begin: call(messages.beginAttempts, ({ store, onTopic }, request) =>
    store.committed(() => onTopic?.begin(request) ?? request.jobs.map((): Begun => 'unknown')),
  ),
  flush: call(messages.flushRecords, async ({ onTopic }) => onTopic?.flush() ?? false, ONCE),
}
