import type { EndSignal } from '../../../shared/base/end-signal.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { DEAD_JOBS_ARE_ROWS, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Changed, FollowUp } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { EventsAnswer } from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import type { ChangesBody } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { awaitsUpgrade } from '../job-store/statuses-of.ts'
import { NotLeaderOrNotReady } from '../schedule/not-ready.ts'
import { type Acknowledgement, GIVE_BACK_TIMEOUT_MS, type Leaders } from '../workers/leaders.ts'
import { WaitingLine } from '../workers/waiting-line.ts'
import type { LeaderCall } from './calls.ts'
import { LEADER_CALLS } from './calls.ts'
import type { Schedules } from './schedules.ts'

/** A wake may be lost, and a leader that is missing sends none. */
const POLL_MS = 1_000

type Calls = typeof LEADER_CALLS

/** Lists write nothing, and the nodes themselves make the others. */
const CALLS_AT_ANY_LEVEL: readonly (keyof Calls)[] = [
  'list',
  'listUnfinished',
  'compareListed',
  'cursor',
  'wake',
  'giveBack',
  'carryFlows',
  'flushFlows',
  'holdKeyCapacity',
]
export type LeaderRequest<Name extends keyof Calls> = Omit<Parameters<Calls[Name]['serve']>[1], 'topicId'>
type ResponseOf<Name extends keyof Calls> = Awaited<ReturnType<Calls[Name]['serve']>>
type AnyCall = LeaderCall<{ readonly topicId: string }, unknown>

/** Brings requests about tracked jobs to the leader of their schedule, and answers those for the schedules that this node leads. */
export class TrackedClient {
  readonly #broker: Broker
  readonly #schedules: Schedules
  readonly #leaders: Leaders
  /** Those who wait here for events, by the id of the schedule. */
  readonly #readers = new Map<string, WaitingLine>()
  #isStopped = false

  #calls = 0

  constructor(broker: Broker, schedules: Schedules, leaders: Leaders) {
    this.#broker = broker
    this.#schedules = schedules
    this.#leaders = leaders
    for (const call of Object.values(LEADER_CALLS) as unknown as AnyCall[])
      broker.peers.serve(call.message, request => this.#serve(call, request))
    broker.peers.serve(messages.wakeEventReaders, async ({ topicId }) => {
      this.#readers.get(topicId)?.wakeAll()
      return {}
    })
  }

  /** Resolves with null if this node does not lead the schedule, or is not ready. */
  async #serve(call: AnyCall, request: { readonly topicId: string }, left?: EndSignal): Promise<unknown> {
    const broker = this.#broker
    const partition = broker.led(broker.clusterView.image.topicById(request.topicId), 0)
    const led = 'refused' in partition ? null : await this.#schedules.loaded(partition.held)
    try {
      return led && (await call.serve(led.tracked, request, left))
    } catch (error) {
      if (error instanceof NotLeaderOrNotReady) return null
      throw error
    }
  }

  /** Makes one of {@link LEADER_CALLS} at the leader of a schedule. `timeoutMs` 0: it asks once. `left` reaches only a leader at this node. */
  async ask<Name extends keyof Calls>(
    name: Name,
    { id: topicId }: Pick<Topic, 'id'>,
    asked: LeaderRequest<Name>,
    timeoutMs = LEADER_CALLS[name].isAskedOnce ? 0 : RETRY_TIMEOUT_MS,
    left?: EndSignal,
  ): Promise<ResponseOf<Name> | Unknown> {
    const { peerClient, clusterView, clock } = this.#broker
    const call = LEADER_CALLS[name] as unknown as AnyCall
    const request = { topicId, ...asked }
    if (!CALLS_AT_ANY_LEVEL.includes(name)) requireUpgrade(clusterView.image, topicId)
    // Most calls are at the leader, and its first answer is their last.
    const isHere = peerClient.leaderOf({ topicId, partition: 0 }) === clusterView.brokerId
    const began = clock.monotonic()
    const own = isHere ? await this.#serve(call, request, left) : null
    if (own !== null) return own as ResponseOf<Name>
    const leftMs = timeoutMs - (clock.monotonic() - began)
    if (isHere && leftMs <= 0) return UNKNOWN
    const [response] = await peerClient.askLeaders([{ topicId, partition: 0 }], {
      message: call.message,
      requestOf: () => request,
      resultsOf: one => [one ?? UNKNOWN],
      here: async () => [(await this.#serve(call, request, left)) ?? UNKNOWN],
      ifDeleted: UNKNOWN,
      slots: call.slots,
      timeoutMs: Math.max(0, leftMs),
    })
    return response as ResponseOf<Name> | Unknown
  }

  /** A request without a client is sent once, unless its caller knows better: its repeat could add its jobs again. */
  async change(
    schedule: Topic,
    queue: string,
    body: ChangesBody,
    mayRepeat = body.client !== undefined,
    more: Pick<
      RequestIn<typeof messages.changeTracked>,
      'call' | 'omitsHeaders' | 'faults' | 'reach' | 'by'
    > = {},
  ): Promise<Changed | Unknown> {
    const changed = await this.ask('change', schedule, { body, ...more }, mayRepeat ? undefined : 0)
    if (changed === UNKNOWN || changed.followUps.length === 0) return changed
    const following = this.followUp(queue, changed.followUps)
    // The record of an attempt that has ended is passed over if it comes again, so nobody need wait until the queue has heard of it.
    return changed.followUps.every(({ type }) => type === 'accept') || (await following) ? changed : UNKNOWN
  }

  /** Names one attempt to get jobs of a direct queue, among those of all nodes. */
  newCall(): string {
    return `${this.#broker.clusterView.incarnationId.slice(0, 8)}${(this.#calls++).toString(36)}`
  }

  /** Gives back what a worker holds in a direct queue; with `call`, only what that has got. */
  giveBack(schedule: Topic, worker: string, call: string | null): Promise<boolean | Unknown> {
    return this.ask('giveBack', schedule, { worker, call }, call === null ? undefined : GIVE_BACK_TIMEOUT_MS)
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
      for (let { after } = asked; ;) {
        const { wakes } = line
        const answer = await this.ask(
          'events',
          { id: topicId },
          { after, wakes: asked.waitMs > 0 ? clusterView.brokerId : -1 },
        )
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

function requireUpgrade(image: Image, scheduleId: string): void {
  if (supports(image.cluster, DEAD_JOBS_ARE_ROWS)) return
  const queue = scheduleTargetOf(image.topicById(scheduleId) ?? { config: {} })
  if (queue !== null && awaitsUpgrade(image, queue))
    throw new DmqError(
      'INVALID_REQUEST',
      `the queue ${queue} rests until metadata.version is ${DEAD_JOBS_ARE_ROWS}, and keeps its jobs. When all nodes have this release, run: dmq features upgrade`,
    )
}
