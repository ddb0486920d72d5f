import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { PeerMessage, RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Begun, Changed, Ending, FollowUp } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { ChildrenBody } from '../../../shared/protocol/rest/flow-schemas.ts'
import type { KeyList, KeysAsked, KeyView, SetKeyBody } from '../../../shared/protocol/rest/key-schemas.ts'
import type { Presence, PresenceBody } from '../../../shared/protocol/rest/presence-schemas.ts'
import type {
  EventsAnswer,
  ReadAnswer,
  ReadBody,
} from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import type { ChangesBody, Descendant } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import { RETRY_TIMEOUT_MS, type SlotKind, UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { rowsBelow } from '../../queues/tracked/flow-rows-needed.ts'
import type { Stepped } from '../bulk/bulk-changes.ts'
import type { AskForCapacity } from '../flows/key-capacity.ts'
import type { Carry } from '../flows/outbox.ts'
import { holdCapacity } from '../job-store/keys/key-cap.ts'
import { listKeys } from '../job-store/keys/key-views.ts'
import { NotLeaderOrNotReady } from '../schedule/not-ready.ts'
import { type Acknowledgement, GIVE_BACK_TIMEOUT_MS, type Leaders } from '../workers/leaders.ts'
import { WaitingLine } from '../workers/waiting-line.ts'
import type { JobLeader } from './job-leader.ts'
import type { Schedules } from './schedules.ts'

/** A wake may be lost, and a leader that is missing sends none. */
const POLL_MS = 1_000

type Asked = { readonly topicId: string }
type Serve<Request, Response> = (tracked: JobLeader, request: Request, left?: EndSignal) => Promise<Response>

/** Brings requests about tracked jobs to the leader of their schedule, and answers those for the schedules that this node leads. */
export class TrackedClient {
  readonly #broker: Broker
  readonly #schedules: Schedules
  readonly #leaders: Leaders
  /** Those who wait here for events, by the id of the schedule. */
  readonly #readers = new Map<string, WaitingLine>()
  #isStopped = false

  readonly listUnfinished
  readonly compareListed
  readonly #change
  readonly #changeMany
  readonly #begin
  readonly #flush
  readonly #end
  readonly #read
  readonly #list
  readonly #events
  readonly #take
  readonly #giveBack
  readonly #hold
  readonly #carryFlows
  readonly #flushFlows
  readonly #holdKeyCapacity
  readonly #children
  readonly #presence
  readonly #listKeys
  readonly #setKey
  #calls = 0

  constructor(broker: Broker, schedules: Schedules, leaders: Leaders) {
    this.#broker = broker
    this.#schedules = schedules
    this.#leaders = leaders
    this.#change = this.#call(messages.changeTracked, async (tracked, request) => {
      const adds = request.body.changes.reduce(
        (sum, { add, attach, end }) =>
          sum + Number(add !== undefined) + rowsOf((add ?? attach ?? end)?.descendants),
        0,
      )
      const { schedule } = tracked.store
      if (adds > 0 && schedules.capacityOf(schedule) < adds) await schedules.freeCapacity(schedule, adds)
      const raising =
        request.body.changes.some(({ add }) => add?.key != null) && tracked.direct.intake.barriers.raise()
      if (raising) await raising
      return tracked.change(request.body, request)
    })
    this.#changeMany = this.#call(messages.changeMany, async ({ bulkChanges, direct }, step) => {
      if (step.boundary === undefined && step.wanted.adoptedSince !== undefined)
        await direct.intake.roundEnded()
      return bulkChanges.step(step)
    })
    this.listUnfinished = this.#call(messages.listUnfinishedStatuses, ({ lists }, asked) => lists.page(asked))
    this.compareListed = this.#call(messages.compareListed, async ({ lists }, asked) => lists.compare(asked))
    this.#take = this.#call(messages.takeJobs, ({ direct }, request, left) =>
      direct.take(left ? { ...request, left } : request),
    )
    this.#giveBack = this.#call(messages.giveBackDirect, ({ direct }, { worker, call }) =>
      direct.giveBack(worker, call).then(() => true),
    )
    this.#hold = this.#call(messages.holdDirect, ({ direct }, { holdMs }) =>
      direct.hold(holdMs).then(() => true),
    )
    this.#carryFlows = this.#call(
      messages.carryFlows,
      async ({ flows, store, direct }, request) => {
        const adds = request.items.reduce(
          (sum, item) => sum + (item.type === 'add' ? rowsOf(item.jobs) : 0),
          0,
        )
        if (adds > 0) await schedules.freeCapacity(store.schedule, adds)
        if (adds > 0) await direct.intake.barriers.raise()
        return flows.inbox.take(request)
      },
      'flowCarry',
    )
    this.#flushFlows = this.#call(
      messages.flushFlows,
      ({ flows }) => flows.delivered().then(() => true),
      'flowFlush',
    )
    this.#holdKeyCapacity = this.#call(messages.holdKeyCapacity, ({ store }, asked) =>
      holdCapacity(store, asked),
    )
    this.#children = this.#call(messages.readChildren, (tracked, { body }) => tracked.children(body))
    this.#presence = this.#call(messages.tellPresence, async ({ present }, { body }) =>
      present.tell(body, broker.clock.monotonic()),
    )
    this.#listKeys = this.#call(messages.listKeys, ({ store }, { asked }) => listKeys(store, asked))
    this.#setKey = this.#call(messages.setKey, (tracked, { body }) => tracked.setKey(body))
    this.#begin = this.#call(messages.beginAttempts, (tracked, request) => tracked.begin(request))
    this.#flush = this.#call(messages.flushRecords, tracked => tracked.flush())
    this.#end = this.#call(messages.endAttempts, (tracked, { endings }) => tracked.end(endings))
    this.#read = this.#call(messages.readTracked, (tracked, { body }) => tracked.read(body))
    this.#list = this.#call(messages.listStatuses, (tracked, request) => tracked.list(request))
    this.#events = this.#call(messages.readEvents, (tracked, { after, wakes }) =>
      tracked.events(after, wakes),
    )
    broker.peers.serve(messages.wakeEventReaders, async ({ topicId }) => {
      this.#readers.get(topicId)?.wakeAll()
      return {}
    })
  }

  /** Serves a message, and returns a function that asks the leader of a schedule for it. `timeoutMs` 0: it asks once. `left` reaches only a leader at this node. */
  #call<Request extends Asked, Response>(
    message: PeerMessage<Request, Response | null>,
    serve: NoInfer<Serve<Request, Response>>,
    slots?: SlotKind,
  ) {
    const broker = this.#broker
    const here = async (request: Request, left?: EndSignal): Promise<Response | null> => {
      const partition = broker.led(broker.clusterView.image.topicById(request.topicId), 0)
      const led = 'refused' in partition ? null : await this.#schedules.loaded(partition.held)
      try {
        return led && (await serve(led.tracked, request, left))
      } catch (error) {
        if (error instanceof NotLeaderOrNotReady) return null
        throw error
      }
    }
    broker.peers.serve(message, request => here(request))
    return async (request: Request, timeoutMs?: number, left?: EndSignal): Promise<Response | Unknown> => {
      // Most calls are at the leader, and its first answer is their last.
      const isHere =
        broker.peerClient.leaderOf({ topicId: request.topicId, partition: 0 }) === broker.clusterView.brokerId
      const began = broker.clock.monotonic()
      const own = isHere ? await here(request, left) : null
      if (own !== null) return own
      const leftMs = (timeoutMs ?? RETRY_TIMEOUT_MS) - (broker.clock.monotonic() - began)
      if (isHere && leftMs <= 0) return UNKNOWN
      const [response] = await broker.peerClient.askLeaders([{ topicId: request.topicId, partition: 0 }], {
        message,
        requestOf: () => request,
        resultsOf: one => [one ?? UNKNOWN],
        here: async () => [(await here(request, left)) ?? UNKNOWN],
        ifDeleted: UNKNOWN,
        slots,
        timeoutMs: Math.max(0, leftMs),
      })
      return response as Response | Unknown
    }
  }

  /** A request without a client is sent once, unless its caller knows better: its repeat could add its jobs again. */
  async change(
    { id: topicId }: Topic,
    queue: string,
    body: ChangesBody,
    mayRepeat = body.client !== undefined,
    more: Pick<RequestIn<typeof messages.changeTracked>, 'call' | 'faults' | 'reach' | 'by'> = {},
  ): Promise<Changed | Unknown> {
    const changed = await this.#change({ topicId, body, ...more }, mayRepeat ? undefined : 0)
    if (changed === UNKNOWN || changed.followUps.length === 0) return changed
    const following = this.followUp(queue, changed.followUps)
    // The record of an attempt that has ended is passed over if it comes again, so nobody need wait until the queue has heard of it.
    return changed.followUps.every(({ type }) => type === 'accept') || (await following) ? changed : UNKNOWN
  }

  /** The caller sees to the follow-ups and the dead letters in its result. */
  changeMany(
    { id: topicId }: Topic,
    step: Omit<RequestIn<typeof messages.changeMany>, 'topicId'>,
  ): Promise<Stepped | Unknown> {
    return this.#changeMany({ topicId, ...step })
  }

  begin(
    { id: topicId }: Topic,
    request: Omit<RequestIn<typeof messages.beginAttempts>, 'topicId'>,
    timeoutMs: number,
  ): Promise<Begun[] | Unknown> {
    return this.#begin({ topicId, ...request }, timeoutMs)
  }

  /** Names one attempt to get jobs of a direct queue, among those of all nodes. */
  newCall(): string {
    return `${this.#broker.clusterView.incarnationId.slice(0, 8)}${(this.#calls++).toString(36)}`
  }

  /** It asks once. With `left`, it waits for jobs if this node leads. */
  take(
    { id: topicId }: Topic,
    request: Omit<RequestIn<typeof messages.takeJobs>, 'topicId'>,
    left?: EndSignal,
  ): Promise<NonNullable<ResponseIn<typeof messages.takeJobs>> | Unknown> {
    return this.#take({ topicId, ...request }, 0, left)
  }

  /** Gives back what a worker holds in a direct queue; with `call`, only what that has got. */
  giveBack({ id: topicId }: Topic, worker: string, call: string | null): Promise<boolean | Unknown> {
    return this.#giveBack({ topicId, worker, call }, call === null ? undefined : GIVE_BACK_TIMEOUT_MS)
  }

  /** `holdMs` -1 ends the hold of a direct queue. */
  hold({ id: topicId }: Topic, holdMs: number): Promise<boolean | Unknown> {
    return this.#hold({ topicId, holdMs })
  }

  /** It asks once. */
  readonly carryFlows: Carry = ({ id: topicId }, request) => this.#carryFlows({ topicId, ...request }, 0)

  /** It asks once. */
  readonly holdKeyCapacity: AskForCapacity = ({ id: topicId }, asked) =>
    this.#holdKeyCapacity({ topicId, ...asked }, 0)

  flushFlows({ id: topicId }: Topic): Promise<boolean | Unknown> {
    return this.#flushFlows({ topicId }, 0)
  }

  children(
    { id: topicId }: Topic,
    body: ChildrenBody,
  ): Promise<NonNullable<ResponseIn<typeof messages.readChildren>> | Unknown> {
    return this.#children({ topicId, body })
  }

  presence({ id: topicId }: Topic, body: PresenceBody): Promise<Presence | Unknown> {
    return this.#presence({ topicId, body })
  }

  listKeys({ id: topicId }: Topic, asked: KeysAsked): Promise<KeyList | Unknown> {
    return this.#listKeys({ topicId, asked })
  }

  setKey({ id: topicId }: Topic, body: SetKeyBody): Promise<KeyView | 'noRoom' | Unknown> {
    return this.#setKey({ topicId, body })
  }

  /** Resolves with whether a job is known to wait in the queue. */
  async flush({ id: topicId }: Topic): Promise<boolean> {
    return (await this.#flush({ topicId }, 0)) === true
  }

  /** The caller sees to the follow-ups. */
  end({ id: topicId }: Topic, endings: Ending[]): Promise<Changed | Unknown> {
    return this.#end({ topicId, endings })
  }

  read({ id: topicId }: Topic, body: ReadBody): Promise<ReadAnswer | Unknown> {
    return this.#read({ topicId, body })
  }

  list(
    { id: topicId }: Topic,
    request: Omit<RequestIn<typeof messages.listStatuses>, 'topicId'>,
  ): Promise<NonNullable<ResponseIn<typeof messages.listStatuses>> | Unknown> {
    return this.#list({ topicId, ...request })
  }

  /** Tells a queue what has become of its records. Resolves with whether that is committed. */
  async followUp(queue: string, all: readonly FollowUp[]): Promise<boolean> {
    const topic = this.#broker.clusterView.image.topic(queue)
    if (topic === undefined || all.length === 0) return true
    const own = all
      .filter(({ partition }) => partition < topic.rows.length)
      .map(one => ({ ...one, topicId: topic.id }))
    const removals = own.filter(({ type }) => type === 'remove')
    const outcomes = own.filter(({ type }) => type !== 'remove') as Acknowledgement[]
    // Where too many are removed, workers over HTTP still pass over the records.
    const results = await Promise.all([
      removals.length > 0 ? this.#leaders.change(queue, 'remove', removals) : [],
      outcomes.length > 0 ? this.#leaders.acknowledge(queue, outcomes) : [],
    ])
    return !results.flat().includes(UNKNOWN)
  }

  /** Resolves as soon as there are events, or a gap. `check` throws if the caller may not have them any more. */
  async events(
    { id: topicId }: Topic,
    asked: {
      readonly after: string | null
      readonly waitMs: number
      readonly left: EndSignal
      readonly check: () => void
    },
  ): Promise<EventsAnswer | Unknown> {
    const { clock, clusterView } = this.#broker
    const line = this.#readers.get(topicId) ?? new WaitingLine(clock)
    const end = clock.monotonic() + asked.waitMs
    this.#readers.set(topicId, line)
    line.users += 1
    try {
      for (let { after } = asked; ; ) {
        const { wakes } = line
        const answer = await this.#events({
          topicId,
          after,
          wakes: asked.waitMs > 0 ? clusterView.brokerId : -1,
        })
        asked.check()
        const leftMs = end - clock.monotonic()
        if (
          answer === UNKNOWN ||
          answer.events.length > 0 ||
          answer.hasGap ||
          leftMs <= 0 ||
          asked.left.aborted ||
          this.#isStopped
        )
          return answer
        after = answer.next
        if (line.wakes === wakes)
          await WaitingLine.wait([line], Math.min(POLL_MS, leftMs), POLL_MS, asked.left)
      }
    } finally {
      line.users -= 1
      if (line.users === 0) this.#readers.delete(topicId)
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const line of this.#readers.values()) line.wakeAll()
  }
}

function rowsOf(descendants: readonly Descendant[] | undefined): number {
  return descendants === undefined
    ? 0
    : descendants.filter(({ under }) => under === undefined).length + rowsBelow(descendants)
}
