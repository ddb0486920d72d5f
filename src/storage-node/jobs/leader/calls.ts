// All that can be asked of the leader of a queue's jobs, from this node or another. Each call throws `NotLeaderOrNotReady`.

import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { PeerMessage } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { SlotKind } from '../../broker/peer-client.ts'
import { readChildren } from '../flows/read-children.ts'
import { takenUntilOf } from '../log/id-holders.ts'
import { dropOldDelayed, locateOldJob } from '../migration/old-delayed.ts'
import { endAll } from '../store/changes/acknowledgements.ts'
import { isBackedUp } from '../store/durable/event-rows.ts'
import { reserveCapacity } from '../store/keys/key-cap.ts'
import { setKey } from '../store/keys/key-rows.ts'
import { listKeys, viewOfKey } from '../store/keys/key-views.ts'
import { listStatuses } from '../store/reads/phases.ts'
import { eventsAfter, read } from '../store/reads/views.ts'
import { replay, skipUnread } from '../subscription/operations.ts'
import { dispatchFactsOf } from '../workers/statistics.ts'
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
    ({ dispatch }, request, left) => dispatch.take(left ? { ...request, left } : request),
    ONCE,
  ),
  end: call(messages.endAttempts, ({ store, dispatch, history, freeCapacity }, { endings }) =>
    store.committed(async () => {
      if (isBackedUp(store))
        await freeCapacity(endings.reduce((sum, one) => sum + (one.durable?.events?.length ?? 0), 0))
      const changed = await endAll(store, ended => dispatch.endDropped(({ lock }) => lock === ended), endings)
      if (history.isTrimAsked) await history.trimAsAsked()
      return changed
    }),
  ),
  giveBack: call(messages.giveBackDirect, ({ dispatch }, { worker, call }) =>
    dispatch.giveBack(worker, call).then(() => true),
  ),
  hold: call(messages.holdDirect, ({ dispatch }, { holdMs }) => dispatch.hold(holdMs).then(() => true)),
  presence: call(messages.tellPresence, async ({ present, store }, { body }) =>
    present.tell(body, store.broker.clock.monotonic()),
  ),

  awaitFlows: call(messages.awaitFlows, ({ flows }, { awaited }) => flows.pending.ask(awaited), {
    slots: 'flowWait',
  }),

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
  list: call(messages.listStatuses, async ({ store, migration, dispatch }, { which: given, ...rest }) => {
    const which = 'partition' in given ? { runId: await dispatch.subscription.cursor.runIdAt(given) } : given
    const isOfDead = !('phase' in which) || which.phase === 'dead'
    const lacksJobs = isOfDead && !(await migration.isWhole())
    return { ...(await listStatuses(store, { ...rest, which })), ...(lacksJobs && { lacksJobs }) }
  }),
  listWhole: call(messages.listWhole, async ({ lists, migration }, asked) => {
    const lacksJobs = asked.phases.includes('dead') && !(await migration.isWhole())
    const page = await lists.page(asked)
    return page === 'lost' ? page : { ...page, ...(lacksJobs && { lacksJobs }) }
  }),
  changeMany: call(messages.changeMany, async ({ bulkChanges, migration }, step) => {
    if (step.boundary === undefined && step.wanted.phases.includes('dead')) await migration.requireDeadJobs()
    return bulkChanges.step(step)
  }),
  takenUntil: call(messages.askTakenUntil, async ({ store }, { id }) => takenUntilOf(store.queueLog, id)),
  listKeys: call(messages.listKeys, ({ store }, { asked }) => listKeys(store, asked)),
  setKey: call(messages.setKey, ({ store }, { body }) =>
    store.committed(async () => {
      const isSet = await store.write(transaction => setKey(transaction, body))
      return isSet ? viewOfKey(store, body) : 'noRoom'
    }),
  ),

  countWorkers: call(messages.countWorkers, async ({ store, dispatch }) => {
    return (await dispatchFactsOf(store, dispatch)).workers.length
  }),

  // About the jobs of older releases.
  dropOldDelayed: call(messages.dropOldDelayed, ({ store }, request) => dropOldDelayed(store, request), ONCE),
  locateOldJob: call(messages.locateOldJob, async ({ store, dispatch }, { id }) =>
    locateOldJob(store, await dispatch.subscription.cursor.known(), id),
  ),

  // About the subscription.
  wake: call(messages.wakeSubscription, async ({ dispatch }) => {
    void dispatch.subscription.look()
    return true
  }),
  cursor: call(messages.showCursor, ({ dispatch }) => dispatch.subscription.committed()),
  skipUnread: call(messages.skipUnread, ({ dispatch }, request) =>
    skipUnread(dispatch.subscription, request),
  ),
  replay: call(messages.replayEvents, ({ dispatch }, { body }) => replay(dispatch.subscription, body)),

  // The leaders of other queues, about flows.
  carryFlows: call(
    messages.carryFlows,
    async ({ flows, dispatch, freeCapacity }, request) => {
      const rows = request.items.reduce((sum, item) => sum + (item.type === 'add' ? rowsOf(item.jobs) : 0), 0)
      if (rows > 0) await freeCapacity(rows)
      if (rows > 0) await dispatch.barriers.raise()
      return flows.inbox.take(request)
    },
    { ...ONCE, slots: 'flowCarry' },
  ),
  holdKeyCapacity: call(messages.holdKeyCapacity, ({ store }, asked) => reserveCapacity(store, asked), ONCE),
}
