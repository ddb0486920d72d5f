// A worker's request for jobs. Each of its queues has its way to those, and may change that while the request waits.

import { Ending } from '../../../shared/base/end-signal.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { sleep, timeoutOf } from '../../../shared/io/clock.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { hasSubscription, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { fetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import type { ReceivedJob } from '../../../shared/protocol/rest/job-schemas.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { type Need, onGroup, onTopic } from '../../../shared/security/acl.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { requireInTouch } from '../../delivery/workers/cut-off.ts'
import { statusesNotServed } from '../../jobs/faults.ts'
import type { StorageContext } from '../context.ts'
import { awaitQuota } from '../endpoints/quota.ts'
import { requireRights } from './acknowledge.ts'
import { type DirectLook, DirectLooks } from './direct-jobs.ts'
import { type AskedQueue, isAnswer, type ReceiveAsked, type Received, type Reception } from './reception.ts'
import { receiveFromTopics, type TopicLook } from './topic-jobs.ts'

const LEADERS_POLL_MS = 50

/** `beside`: begins with the first look for jobs, so that both share a commit. If it fails, the jobs are given back. */
export async function receive(
  context: StorageContext,
  call: Call<unknown, unknown, ReceiveAsked>,
  queues: readonly AskedQueue[],
  beside?: () => Promise<void>,
): Promise<Received> {
  const { body, caller, stream } = call
  const {
    clock,
    node,
    jobs: { receiver },
  } = context
  const client = context.client.as(caller)
  const held = awaitQuota(client, fetch, call, brokerId => brokerId === node.brokerId)
  if (held !== null) await held
  const left = call.ended ?? call.left?.()
  const other = queues.find(
    ({ group, topic }) =>
      hasSubscription(node.image, group) && topicOfQueue(node.image, group) !== topic.name,
  )
  if (other !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      `the queue ${other.group} does not read the topic ${other.topic.name}. Leave the topic out`,
    )
  const needs: Need[] = []
  for (const { group, topic } of queues) needs.push(onGroup('READ', group), onTopic('READ', topic.name))
  const reception: Reception = {
    context,
    body,
    worker: (body.worker ?? caller.address).toWellFormed(),
    began: clock.monotonic(),
    left: left ?? new Ending(),
    stream,
    checkRights: () => requireRights(context, caller, needs),
    count(group, bytes) {
      client.countFetched(bytes)
      if (left !== undefined) receiver.unsent.add(group, stream, bytes, left)
    },
  }
  const isDirect = ({ group, topic }: AskedQueue): boolean =>
    topicOfQueue(node.image, group) === topic.name && shareRulesOf(node.image.cluster, group).isDirect
  for (let waitMs = body.waitMs ?? 0, alongside = beside; ; alongside = undefined) {
    const ways = queues.map(isDirect)
    const isOutdated = (): boolean => queues.some((queue, i) => isDirect(queue) !== ways[i])
    const look = { waitMs, isRepeat: body.isRepeat === true, beside: alongside, isOutdated }
    const got = await (ways.includes(true)
      ? new InOrder(reception, queues, ways, isOutdated).receive(look)
      : receiveFromTopics(reception, queues, look))
    if (isAnswer(got) || reception.left.aborted || !isOutdated()) return got
    waitMs = Math.max(0, Math.floor(reception.began + (body.waitMs ?? 0) - clock.monotonic()))
  }
}

/** One direct queue, or neighbours that are not direct. `first`: its index among all. */
type Part = { readonly first: number; readonly queues: AskedQueue[]; readonly direct: DirectLooks | null }
/** Null: there are no jobs now. */
type Found = (Received & { readonly part: Part }) | 'waited' | 'isOver' | Unknown | null

/** Queues of which some are direct. A response has the jobs of the first part that has any, and the worker asks again for its other slots. */
class InOrder {
  readonly #reception: Reception
  readonly #queues: readonly AskedQueue[]
  readonly #parts: Part[] = []
  readonly #isOutdated: () => boolean

  constructor(
    reception: Reception,
    queues: readonly AskedQueue[],
    areDirect: readonly boolean[],
    isOutdated: () => boolean,
  ) {
    this.#reception = reception
    this.#queues = queues
    this.#isOutdated = isOutdated
    for (const [first, queue] of queues.entries())
      if (areDirect[first])
        this.#parts.push({ first, queues: [queue], direct: new DirectLooks(reception, queue) })
      else if (areDirect[first - 1] === false) this.#parts.at(-1)!.queues.push(queue)
      else this.#parts.push({ first, queues: [queue], direct: null })
  }

  async receive({ waitMs, isRepeat, beside }: TopicLook): Promise<Received> {
    const { context, left, checkRights } = this.#reception
    const sources = this.#queues.map(({ group, topic }) => ({ group, topicId: topic.id }))
    const received = this.#queues.map((): ReceivedJob[] => [])
    try {
      const first = await this.#firstLook(isRepeat, beside)
      const found =
        first ??
        (await context.jobs.receiver.lookUntil(sources, { waitMs, left }, leftMs =>
          this.#look({ waitMs: leftMs }),
        ))
      if (found === null || found === 'isOver' || left.aborted) return { received, heldMs: 0 }
      checkRights()
      found.part.direct?.handedOver(found.received[0]!)
      received.splice(found.part.first, found.received.length, ...found.received)
      return { received, heldMs: found.heldMs }
    } finally {
      for (const { direct } of this.#parts) direct?.close()
    }
  }

  /** A repeat must get the jobs that it has got before, although an earlier queue may have others by now. */
  async #firstLook(
    isRepeat: boolean,
    beside: (() => Promise<void>) | undefined,
  ): Promise<Exclude<Found, 'waited' | Unknown>> {
    const takesNoMore = isRepeat && this.#parts.length > 1
    if (beside === undefined && !takesNoMore) return null
    const results = await Promise.allSettled([beside?.(), this.#look({ waitMs: 0, takesNoMore })])
    for (const result of results) if (result.status === 'rejected') throw result.reason
    return (results[1] as PromiseFulfilledResult<Exclude<Found, 'waited' | Unknown>>).value
  }

  /** Asks again while no queue is served, within the retry timeout. */
  async #look({ waitMs, takesNoMore = false }: DirectLook): Promise<Exclude<Found, 'waited' | Unknown>> {
    const {
      context: { clock, broker, jobs },
      left,
      checkRights,
    } = this.#reception
    const end = clock.monotonic() + waitMs
    for (let retryEnd: number | undefined; ;) {
      checkRights()
      if (left.aborted || this.#isOutdated()) return 'isOver'
      const leftMs = jobs.receiver.isStopped ? 0 : Math.max(0, Math.floor(end - clock.monotonic()))
      const found = await this.#lookOnce({ waitMs: leftMs, takesNoMore, mayWait: this.#parts.length === 1 })
      if (found !== 'waited' && found !== UNKNOWN) return found
      retryEnd =
        found === 'waited' ? undefined : (retryEnd ?? clock.monotonic() + timeoutOf(clock, RETRY_TIMEOUT_MS))
      if (retryEnd === undefined) continue
      // Jobs may be locked for it, so it must not hear that there are none. Its repeat at another node gets them.
      const { group, topic } = this.#parts.find(({ direct }) => direct !== null)!.queues[0]!
      if (broker.clusterView.lacksController) await requireInTouch(broker, { group, topicId: topic.id })
      if (clock.monotonic() >= retryEnd || jobs.receiver.isStopped)
        throw statusesNotServed({ name: scheduleNameOf(group) })
      await sleep(clock, LEADERS_POLL_MS)
    }
  }

  async #lookOnce(look: DirectLook): Promise<Found> {
    let unserved = 0
    for (const part of this.#parts) {
      const got = await (part.direct === null ? this.#lookAtTopics(part, look) : part.direct.look(look))
      if (got === 'waited' || got === 'isOver') return got
      if (got === UNKNOWN) unserved += 1
      else {
        const found = { part, heldMs: got.heldMs, received: 'jobs' in got ? [got.jobs] : got.received }
        if (isAnswer(found)) return found
      }
    }
    return unserved > (look.takesNoMore ? 0 : this.#parts.length - 1) ? UNKNOWN : null
  }

  async #lookAtTopics(
    { queues }: Part,
    { waitMs, takesNoMore = false }: DirectLook,
  ): Promise<Received | Unknown> {
    try {
      return await receiveFromTopics(this.#reception, queues, {
        waitMs: 0,
        isRepeat: takesNoMore,
        wantsWake: waitMs > 0,
        takesNoMore,
      })
    } catch (error) {
      if (error instanceof DmqError && error.code === 'COORDINATOR_NOT_AVAILABLE') return UNKNOWN
      throw error
    }
  }
}
