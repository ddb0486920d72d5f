import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { commandLine } from 'dmq-wire/base/command-line'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { awaitFlow } from 'dmq-wire/rest/client/await-flow'
import { ChangeWriter } from 'dmq-wire/rest/client/change-writer'
import type { ChildrenBody, ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import type { Change, ChangeResult, ChangesBody } from 'dmq-wire/rest/job-change-schemas'
import type { EventsAnswer, ReadAnswer, ReadBody } from 'dmq-wire/rest/job-read-schemas'
import type { AwaitedChange, AwaitedFlow, Pending } from 'dmq-wire/rest/pending-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { QueueError } from '../errors.ts'
import { changeLine } from '../job-lines.ts'
import type { Nodes } from '../nodes.ts'
import { ANSWER_MS } from '../nodes.ts'
import { type Patience, Sender } from '../sender.ts'

/** A short wait, because a node that has gone silent is noticed only after it. */
const WAIT_MS = 5_000
const OUTAGE_PAUSE_MS = 200
/** The requests about the jobs of one queue. Changes are carried out once each, and in the order of their calls. */
export class JobCalls {
  readonly sender: Sender
  /** The waits for flows that are under way. */
  readonly applying = new Set<Promise<unknown>>()
  readonly #nodes: Nodes
  /** Those without a request under way. */
  readonly #clients: { readonly id: string; request: number }[] = []
  readonly #params: { readonly groupId: string }

  constructor(nodes: Nodes, queue: string) {
    this.#nodes = nodes
    this.#params = { groupId: queue }
    this.sender = new Sender(nodes, queueLogNameOf(queue), noQueueText(queue), new ChangeWriter(queue))
  }

  /** Resolves with what the cluster has said, also if that is a refusal. Throws if it has said nothing. */
  async tryChange(
    change: Change,
    patience?: Patience,
    signal?: AbortSignal,
    checked = (result: ChangeResult): ChangeResult => result,
  ): Promise<ChangeResult> {
    let heard: ChangeResult | undefined
    // A patient change is one of a job that runs. Those that a handler may make without end replace each other, or yield.
    if (patience === undefined) this.sender.requireCapacity()
    const result = await this.sender.send(
      changeLine(change),
      signal,
      one => {
        heard = one as ChangeResult
      },
      patience,
      patience && subjectOf(change),
    )
    if (heard === undefined && result === 'stored') return { id: change.update!.id }
    if (heard === undefined) throw result
    if (heard.pending !== undefined) await this.applied(heard, signal, patience !== undefined)
    return checked(heard)
  }

  /**
   * Resolves when a change has reached all queues of its flow. A call of a handler outlasts any outage, and does not wait for a queue
   * that is full: the slot of its job may be needed to make space there.
   */
  async applied(
    { pending, runId }: { readonly pending?: Pending | undefined; readonly runId?: string },
    signal?: AbortSignal,
    isOfHandler = false,
  ): Promise<void> {
    const ask = async (body: { readonly awaited: AwaitedChange }): Promise<AwaitedFlow> => {
      signal?.throwIfAborted()
      const response = await throughOutages(
        () => this.pending(body, signal),
        isOfHandler ? signal : undefined,
      )
      return isOfHandler && response.pending?.isStuck ? {} : response
    }
    if (isOfHandler && pending?.isStuck) return
    const applying = awaitFlow(
      pending,
      ask,
      isOfHandler ? Number.POSITIVE_INFINITY : this.#nodes.timeoutMs,
      performance,
    )
    this.applying.add(applying)
    try {
      await applying
    } catch (error) {
      const { code, message, cause } = error as QueueError
      throw new QueueError(code, message, { mayBeStored: true, runId, cause })
    } finally {
      this.applying.delete(applying)
    }
  }

  async pending(body: { readonly awaited?: AwaitedChange }, signal?: AbortSignal): Promise<AwaitedFlow> {
    const request = requestOf(routes.awaitFlowAtStorage, { params: this.#params, body })
    return (await this.#nodes.retry(ask => ask(request), ANSWER_MS, signal)).body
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
    for (const result of results) if (result.pending !== undefined) await this.applied(result)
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

/** Names what a change sets, if a newer one makes it needless. */
function subjectOf({ update }: Change): string | undefined {
  if (update === undefined || update.fields !== undefined) return undefined
  return `${update.value !== undefined} ${update.progress !== undefined} ${update.lock} ${update.id}`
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

export function noQueueText(queue: string): string {
  return `there is no queue ${queue}. Look for it with dmq queue list, or create it with: ${commandLine('queue create', [queue])}`
}
