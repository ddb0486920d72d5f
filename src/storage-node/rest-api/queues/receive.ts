// A worker's request for the jobs of one queue, or of several in their order.

import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { onGroup, onTopic, type Permission } from 'dmq-wire/security/acl'
import { Ending } from '../../../shared/base/end-signal.ts'
import { sleep, timeoutOf } from '../../../shared/io/clock.ts'
import { fetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { statusesNotServed } from '../../jobs/views/faults.ts'
import { requireInTouch } from '../../jobs/workers/cut-off.ts'
import type { StorageContext } from '../context.ts'
import { awaitQuota } from '../endpoints/quota.ts'
import { requirePermissions } from './acknowledge.ts'
import { type DirectLook, DirectLooks } from './handed-out.ts'
import type { AskedQueue, ReceiveAsked, Received, Reception } from './reception.ts'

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
  const needs: Permission[] = []
  for (const { group, topic } of queues) needs.push(onGroup('READ', group), onTopic('READ', topic.name))
  const reception: Reception = {
    context,
    body,
    worker: (body.worker ?? caller.address).toWellFormed(),
    began: clock.monotonic(),
    left: left ?? new Ending(),
    stream,
    checkRights: () => requirePermissions(context, caller, needs),
    count(group, bytes) {
      client.countFetched(bytes)
      if (left !== undefined) receiver.unsent.add(group, stream, bytes, left)
    },
  }
  return new InOrder(reception, queues).receive(body.waitMs ?? 0, body.isRepeat === true, beside)
}

/** `index`: of its queue. Null: there are no jobs now. */
type Found =
  | { readonly index: number; readonly jobs: ReceivedJob[]; readonly heldMs: number }
  | 'waited'
  | 'isOver'
  | Unknown
  | null

/** A response has the jobs of the first queue that has any, and the worker asks again for its other slots. */
class InOrder {
  readonly #reception: Reception
  readonly #queues: readonly AskedQueue[]
  readonly #looks: readonly DirectLooks[]

  constructor(reception: Reception, queues: readonly AskedQueue[]) {
    this.#reception = reception
    this.#queues = queues
    this.#looks = queues.map(queue => new DirectLooks(reception, queue))
  }

  async receive(
    waitMs: number,
    isRepeat: boolean,
    beside: (() => Promise<void>) | undefined,
  ): Promise<Received> {
    const { context, left, checkRights } = this.#reception
    const names = this.#queues.map(({ group }) => group)
    const received = names.map((): ReceivedJob[] => [])
    try {
      const first = await this.#firstLook(isRepeat, beside)
      const found =
        first ??
        (await context.jobs.receiver.lookUntil(names, { waitMs, left }, leftMs =>
          this.#look({ waitMs: leftMs }),
        ))
      if (found === null || found === 'isOver' || left.aborted) return { received, heldMs: 0 }
      checkRights()
      this.#looks[found.index]!.handedOver(found.jobs)
      return { received: received.with(found.index, found.jobs), heldMs: found.heldMs }
    } finally {
      for (const looks of this.#looks) looks.close()
    }
  }

  /** A repeat must get the jobs that it has got before, although an earlier queue may have others by now. */
  async #firstLook(
    isRepeat: boolean,
    beside: (() => Promise<void>) | undefined,
  ): Promise<Exclude<Found, 'waited' | Unknown>> {
    const takesNoMore = isRepeat && this.#looks.length > 1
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
      if (left.aborted) return 'isOver'
      const leftMs = jobs.receiver.isStopped ? 0 : Math.max(0, Math.floor(end - clock.monotonic()))
      const found = await this.#lookOnce({ waitMs: leftMs, takesNoMore, mayWait: this.#looks.length === 1 })
      if (found !== 'waited' && found !== UNKNOWN) return found
      retryEnd =
        found === 'waited' ? undefined : (retryEnd ?? clock.monotonic() + timeoutOf(clock, RETRY_TIMEOUT_MS))
      if (retryEnd === undefined) continue
      // Jobs may be locked for it, so it must not hear that there are none. Its repeat at another node gets them.
      const { group, log } = this.#queues[0]!
      if (broker.clusterView.lacksController) await requireInTouch(broker, group, log)
      if (clock.monotonic() >= retryEnd || jobs.receiver.isStopped) throw statusesNotServed(log)
      await sleep(clock, LEADERS_POLL_MS)
    }
  }

  async #lookOnce(look: DirectLook): Promise<Found> {
    let unserved = 0
    for (const [index, looks] of this.#looks.entries()) {
      const got = await looks.look(look)
      if (got === 'waited' || got === 'isOver') return got
      if (got === UNKNOWN) unserved += 1
      else if (got.heldMs + got.jobs.length > 0) return { index, ...got }
    }
    return unserved > (look.takesNoMore ? 0 : this.#looks.length - 1) ? UNKNOWN : null
  }
}
