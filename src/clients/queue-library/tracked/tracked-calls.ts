import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { ChangeWriter } from '../../../shared/protocol/rest/client/change-writer.ts'
import type { ChildrenBody, ChildrenPage } from '../../../shared/protocol/rest/flow-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type {
  EventsAnswer,
  ReadAnswer,
  ReadBody,
} from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import type { Change, ChangeResult, ChangesBody } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { QueueError } from '../errors.ts'
import { changeLine } from '../job-lines.ts'
import type { Nodes } from '../nodes.ts'
import { SendOrder } from '../send-order.ts'
import { type Patience, Sender, type SendResult } from '../sender.ts'
import { IdOrder } from './id-order.ts'

/** A short wait, because a node that has gone silent is noticed only after it. */
const WAIT_MS = 5_000
const OUTAGE_PAUSE_MS = 200
/** If no response has told the kind of a queue for this long, the next send finds out again. */
const DIRECT_MS = 60_000

/** The requests about the tracked jobs of one queue. Changes are carried out once each, and in the order of their calls. */
export class TrackedCalls {
  readonly sender: Sender
  readonly idOrder = new IdOrder()
  readonly sendOrder = new SendOrder()
  readonly #nodes: Nodes
  /** Those without a request under way. */
  readonly #clients: { readonly id: string; request: number }[] = []
  readonly #params: { readonly groupId: string }
  #directUntil = 0
  #outage: { readonly at: number; readonly error: QueueError } | null = null

  constructor(nodes: Nodes, queue: string) {
    this.#nodes = nodes
    this.#params = { groupId: queue }
    this.sender = new Sender(
      nodes,
      scheduleNameOf(queue),
      `there is no queue ${queue}`,
      new ChangeWriter(queue, isDirect => this.noteDirect(isDirect)),
    )
    this.sender.onEndedKeys = refusalOf => this.sendOrder.endKeys(refusalOf)
  }

  /** True: the queue has lately been seen to be direct. */
  get isDirect(): boolean {
    return this.#directUntil > 0 && performance.now() < this.#directUntil
  }

  noteDirect(isDirect: boolean): void {
    this.#directUntil = isDirect ? performance.now() + DIRECT_MS : 0
  }

  /** For each call that later ones may wait for. */
  noteResult(result: SendResult): SendResult {
    if (typeof result === 'string') this.#outage = null
    else if (isOutage(result)) this.#outage = { at: performance.now(), error: result }
    return result
  }

  watched(sending: Promise<SendResult>): Promise<SendResult> {
    return sending.then(result => this.noteResult(result))
  }

  /** Sends, unless the call has spent its time behind one that found no cluster. Each in a line would else wait for `timeoutMs` again. */
  afterWait(since: number, send: () => Promise<SendResult>): Promise<SendResult> {
    const outage = this.#outage
    if (outage === null || outage.at - since < this.#nodes.timeoutMs / 2) return send()
    const { code, message } = outage.error
    const text = `it has waited for an earlier call, and is not stored. That call has failed: ${message.replace(/^it has waited .* has failed: /, '')}`
    return Promise.resolve(new QueueError(code, text, { mayBeStored: false, cause: outage.error }))
  }

  /** Resolves with what the cluster has said, also if that is a refusal. Throws if it has said nothing. */
  async tryChange(
    change: Change,
    patience?: Patience,
    signal?: AbortSignal,
    checked = (result: ChangeResult): ChangeResult => result,
  ): Promise<ChangeResult> {
    let heard: ChangeResult | undefined
    // A patient change is one of a job that runs, and so their number has a bound.
    if (patience === undefined) this.sender.requireRoom()
    const result = await this.sender.send(
      changeLine(change),
      signal,
      one => {
        heard = one as ChangeResult
      },
      patience,
    )
    if (heard === undefined) throw result
    return checked(heard)
  }

  async change(change: Change): Promise<ChangeResult> {
    return succeeded(await this.tryChange(change))
  }

  /** Makes all changes or none, beside those of `change`. Null: a note or a job is not as it was read. */
  async changeIf(
    conditions: Pick<ChangesBody, 'ifNotes' | 'ifJobs'>,
    changes: Change[],
  ): Promise<ChangeResult[] | null> {
    const client = this.#clients.pop() ?? { id: randomUUID(), request: 0 }
    client.request += 1
    const request = requestOf(routes.changeTrackedJobs, {
      params: this.#params,
      body: { ifNotes: [], ...conditions, changes, client },
    })
    const { results } = (await this.#nodes.retry(ask => ask({ ...request, isIdempotent: true }))).body
    this.#clients.push(client)
    return results.length === 0 ? null : results
  }

  async read(body: ReadBody): Promise<ReadAnswer> {
    const request = requestOf(routes.readTrackedJobsAtStorage, { params: this.#params, body })
    return (await this.#nodes.retry(ask => ask(request))).body
  }

  async children(body: ChildrenBody): Promise<ChildrenPage> {
    const request = requestOf(routes.readChildren, { params: this.#params, body })
    return (await this.#nodes.retry(ask => ask(request))).body
  }

  /** Without `after` it resolves at once, with the cursor of now. */
  async events(after: string | undefined, signal?: AbortSignal, waitMsMax = WAIT_MS): Promise<EventsAnswer> {
    const nodes = this.#nodes
    const waitMs = Math.floor(Math.min(WAIT_MS, waitMsMax, nodes.timeoutMs / 3))
    const request = requestOf(routes.readJobEvents, {
      params: this.#params,
      body: after === undefined ? {} : { after, waitMs },
    })
    return (await nodes.retry(ask => ask(request), waitMs + nodes.answerMs, signal)).body
  }
}

export function succeeded(result: ChangeResult): ChangeResult {
  if (result.error !== undefined) throw new QueueError(result.error.code, result.error.message)
  return result
}

/** True if a call has failed only because the cluster, or a part of it, is away. */
export function isOutage(error: unknown): boolean {
  return /^(UNREACHABLE|COMMIT_TIMEOUT|HTTP_5\d\d|\w+_NOT_AVAILABLE|NOT_ENOUGH_REPLICAS\w*)$/.test(
    (error as QueueError).code,
  )
}

/** For a wait that has no end of its own: it outlasts any outage. Each call has tried for `timeoutMs` already. */
export async function throughOutages<T>(call: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  for (;;)
    try {
      return await call()
    } catch (error) {
      if (signal === undefined || signal.aborted || !isOutage(error)) throw error
      await pause(OUTAGE_PAUSE_MS, null, { signal }).catch(() => {})
    }
}
