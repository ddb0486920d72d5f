import type { EventsAnswer } from 'dmq-wire/rest/job-read-schemas'
import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { Changed } from '../../../shared/protocol/peers/leader-messages.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { WaitingLine } from '../workers/waiting-line.ts'
import type { LeaderCall } from './calls.ts'
import { LEADER_CALLS } from './calls.ts'
import type { QueueLogs } from './queue-logs.ts'

/** A wake may be lost, and a leader that is missing sends none. */
const POLL_MS = 1_000
/** Jobs that no worker has got must not wait for their locks to end, so their return outlasts an election. */
const GIVE_BACK_TIMEOUT_MS = 120_000

type Calls = typeof LEADER_CALLS

export type CallName = keyof Calls
export type LeaderRequest<Name extends keyof Calls> = Omit<Parameters<Calls[Name]['serve']>[1], 'topicId'>
export type LeaderResponse<Name extends keyof Calls> = Awaited<ReturnType<Calls[Name]['serve']>>
type AnyCall = LeaderCall<{ readonly topicId: string }, unknown>

/** Brings requests about jobs to the leader of their queue log, and answers those for the queue logs that this node leads. */
export class QueueLeaders {
  readonly #broker: Broker
  readonly #queueLogs: QueueLogs
  /** Those who wait here for events, by the id of the queue log. */
  readonly #readers = new Map<string, WaitingLine>()
  #isStopped = false

  #calls = 0

  constructor(broker: Broker, queueLogs: QueueLogs) {
    this.#broker = broker
    this.#queueLogs = queueLogs
    for (const call of Object.values(LEADER_CALLS) as unknown as AnyCall[])
      broker.peers.serve(call.message, request => this.#serve(call, request))
    broker.peers.serve(messages.wakeEventReaders, async ({ topicId }) => {
      this.#readers.get(topicId)?.wakeAll()
      return {}
    })
  }

  /** Resolves with null if this node does not lead the queue log, or is not ready. */
  async #serve(call: AnyCall, request: { readonly topicId: string }, left?: EndSignal): Promise<unknown> {
    const broker = this.#broker
    const partition = broker.led(broker.clusterView.image.topicById(request.topicId), 0)
    const led = 'refused' in partition ? null : await this.#queueLogs.loaded(partition.hosted)
    const leader = led && (led.queue ?? (await led.migrated()))
    try {
      return leader && (await call.serve(leader, request, left))
    } catch (error) {
      if (error instanceof NotLeaderOrNotReady) return null
      throw error
    }
  }

  /** Makes one of {@link LEADER_CALLS} at the leader of a queue log. `timeoutMs` 0: it asks once. `left` reaches only a leader at this node. */
  async ask<Name extends keyof Calls>(
    name: Name,
    { id: topicId }: Pick<Topic, 'id'>,
    asked: LeaderRequest<Name>,
    timeoutMs = LEADER_CALLS[name].isAskedOnce ? 0 : RETRY_TIMEOUT_MS,
    left?: EndSignal,
  ): Promise<LeaderResponse<Name> | Unknown> {
    const { peerClient, clusterView, clock } = this.#broker
    const call = LEADER_CALLS[name] as unknown as AnyCall
    const request = { topicId, ...asked }
    // Most calls are at the leader, and its first answer is their last.
    const isHere = peerClient.leaderOf({ topicId, partition: 0 }) === clusterView.brokerId
    const began = clock.monotonic()
    const own = isHere ? await this.#serve(call, request, left) : null
    if (own !== null) return own as LeaderResponse<Name>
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
    return response as LeaderResponse<Name> | Unknown
  }

  /** Only a request that names its client can be repeated safely. */
  change(queueLog: Topic, request: LeaderRequest<'change'>): Promise<Changed | Unknown> {
    return this.ask('change', queueLog, request, request.body.client === undefined ? 0 : undefined)
  }

  /** Names one attempt to get jobs of a queue, among those of all nodes. */
  newCall(): string {
    return `${this.#broker.clusterView.incarnationId.slice(0, 8)}${(this.#calls++).toString(36)}`
  }

  /** Gives back what a worker holds in a queue; with `call`, only what that has got. */
  giveBack(queueLog: Topic, worker: string, call: string | null): Promise<boolean | Unknown> {
    return this.ask('giveBack', queueLog, { worker, call }, call === null ? undefined : GIVE_BACK_TIMEOUT_MS)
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
