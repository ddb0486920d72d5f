import { setTimeout as pause } from 'node:timers/promises'
import { backoffMs } from 'dmq-wire/base/backoff'
import type { AcknowledgeAnswer, ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { type Acknowledger, bodyOf } from './acknowledger.ts'
import type { QueueError } from './errors.ts'
import { ANSWER_MS, mayRetry, type Nodes, queueErrorOf } from './nodes.ts'

/** A short wait, because a node that has gone silent is noticed only after it. */
const WAIT_MS = 5_000
/** A failover is over by then, and is not worth a report. */
const TROUBLE_MS = 3_000
/** Pauses after a refusal, such as of the login. Somebody may fix its cause, so the worker goes on asking. */
const REFUSED_MS = { first: 100, max: 10_000 }
/** Refusals that are about one queue. The other queues of its worker go on. */
const OF_ONE_QUEUE = [
  'UNKNOWN_GROUP',
  'UNKNOWN_TOPIC',
  'GROUP_AUTHORIZATION_FAILED',
  'TOPIC_AUTHORIZATION_FAILED',
]

type Parts = {
  readonly nodes: Nodes
  /** The most urgent first. */
  readonly queues: readonly {
    readonly name: string
    readonly topic: string | undefined
    readonly acknowledger: Acknowledger
  }[]
  readonly worker: string
  readonly lockMs: number | undefined
  readonly report: (error: QueueError) => void
  /** Called when acknowledgements should no longer wait for the next receive. */
  readonly changed: () => void
}

/** The jobs of each queue. */
type Received = readonly (readonly ReceivedJob[])[]
type Answer = AcknowledgeAnswer & { readonly received: Received }
type Asked = { max: number; requestId: string; waitMs: number; isRepeat?: boolean }
type OneQueue = Parts['queues'][number]

/** Long-polls for the jobs of one worker, one request at a time. */
export class Poller {
  readonly #parts: Parts
  /** The queues that were refused, each with the time until which it is left out. */
  readonly #refused = new Map<OneQueue, { readonly until: number; readonly failures: number }>()
  /** The search for a refused queue goes on with this one. */
  #nextSuspect = 0
  #requests = 0
  /** True: the last request got jobs, so the next will probably not have to wait. */
  #isFlowing = false
  readonly #hangUp = new AbortController()
  #isStopped = false
  /** `prompt`: the open request will be answered at once. `waiting`: it may take long. */
  state: 'idle' | 'prompt' | 'waiting' = 'idle'
  hasAnswered = false
  /** What was last reported of the request that is being repeated. */
  trouble: QueueError | null = null

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Resolves with up to `max` jobs. It never throws, and goes on asking until a node answers or the poller is stopped. */
  async receive(max: number): Promise<Received> {
    const requestId = (this.#requests++).toString(36)
    let received: Received = []
    const { queues, changed } = this.#parts
    const { acknowledger } = queues[0]!
    // An acknowledgement is confirmed with the answer, so only a request that does not wait may carry it.
    const carried = this.#isFlowing && queues.length === 1 ? acknowledger.take() : []
    const isPrompt = carried.length > 0
    this.state = isPrompt ? 'prompt' : 'waiting'
    try {
      // The first request shows whether the worker is connected.
      const waitMs = isPrompt || !this.hasAnswered ? 0 : WAIT_MS
      const answer = await this.#ask({ max, requestId, waitMs, ...bodyOf(carried) })
      acknowledger.confirm(carried, answer)
      received = answer.received
    } catch (error) {
      acknowledger.putBack(carried)
      this.state = 'waiting'
      changed()
      received = await this.#repeat(max, requestId, error)
    }
    this.#isFlowing = received.some(records => records.length > 0)
    this.state = 'idle'
    return received
  }

  /** The lost answer may have had jobs. With the same id the worker gets those, and they do not wait for their locks to end. */
  async #repeat(max: number, requestId: string, first: unknown): Promise<Received> {
    const { nodes, report } = this.#parts
    const began = performance.now()
    const reported = new Set<string>()
    for (let failures = 1, error = first; !this.#isStopped; failures++) {
      const failure = queueErrorOf(nodes.withAllTried(error, began))
      if ((!mayRetry(error) || performance.now() > began + TROUBLE_MS) && !reported.has(failure.code)) {
        reported.add(failure.code)
        this.trouble = failure
        report(failure)
      }
      const { signal } = this.#hangUp
      if (mayRetry(error)) await nodes.pauseAfter(failures, error, signal)
      else await pause(refusedMs(failures), null, { signal }).catch(() => {})
      if (this.#isStopped) break
      try {
        return (await this.#ask({ max, requestId, waitMs: 0, isRepeat: true })).received
      } catch (next) {
        error = next
      }
    }
    return []
  }

  async #ask(asked: Asked): Promise<Answer> {
    const all = this.#parts.queues
    const leftOutMs = (queue: OneQueue): number => (this.#refused.get(queue)?.until ?? 0) - performance.now()
    const served = all.filter(queue => leftOutMs(queue) <= 0)
    const waitMs = Math.ceil(Math.min(asked.waitMs, ...all.map(leftOutMs).filter(ms => ms > 0)))
    try {
      return await this.#askFor(served.length > 0 ? served : all, { ...asked, waitMs })
    } catch (error) {
      if (all.length === 1 || !isOfOneQueue(error)) throw error
      return this.#askEach(asked, error)
    }
  }

  /** Finds out which queues are refused, and stops at one that gives jobs. Throws if all are refused. */
  async #askEach(asked: Asked, first: unknown): Promise<Answer> {
    const { queues, report } = this.#parts
    let answer: Answer | null = null
    const inTurn = [...queues.slice(this.#nextSuspect), ...queues.slice(0, this.#nextSuspect)]
    for (const queue of new Set([...this.#refused.keys(), ...inTurn])) {
      if (!this.#refused.has(queue)) this.#nextSuspect = queues.indexOf(queue) + 1
      try {
        answer = await this.#askFor([queue], { ...asked, waitMs: 0 })
        if (answer.received.some(jobs => jobs.length > 0)) break
      } catch (error) {
        if (!isOfOneQueue(error)) throw error
        const failures = (this.#refused.get(queue)?.failures ?? 0) + 1
        if (failures === 1) report(queueErrorOf(error))
        this.#refused.set(queue, { until: performance.now() + refusedMs(failures), failures })
      }
    }
    if (answer === null) throw first
    return answer
  }

  async #askFor(queues: readonly OneQueue[], asked: Asked): Promise<Answer> {
    const { nodes, worker, lockMs } = this.#parts
    const { name: groupId, topic } = queues[0]!
    const attempt = { answerMs: asked.waitMs + ANSWER_MS, signal: this.#hangUp.signal }
    const { body } = await (queues.length === 1
      ? nodes.askAboutJobs(
          requestOf(routes.receiveJobs, { params: { groupId }, body: { topic, worker, lockMs, ...asked } }),
          attempt,
        )
      : nodes.askAboutJobs(
          requestOf(routes.receiveInOrder, {
            body: { queues: queues.map(({ name, topic }) => ({ name, topic })), worker, lockMs, ...asked },
          }),
          attempt,
        ))
    this.hasAnswered = true
    this.trouble = null
    for (const queue of queues) this.#refused.delete(queue)
    const jobs = 'queues' in body ? body.queues.map(({ records }) => records) : [body.records]
    const received = this.#parts.queues.map(queue => jobs[queues.indexOf(queue)] ?? [])
    return 'queues' in body ? { lost: [], received } : { ...body, received }
  }

  /** Hangs up on a request that waits. A prompt one may end: its jobs can then go back at once, by their receipts. */
  stop(): void {
    this.#isStopped = true
    if (this.state !== 'prompt') this.hangUp()
  }

  hangUp(): void {
    this.#hangUp.abort()
  }
}

function refusedMs(failures: number): number {
  return backoffMs(REFUSED_MS, failures - 1)
}

function isOfOneQueue(error: unknown): boolean {
  return OF_ONE_QUEUE.includes((error as QueueError).code)
}
