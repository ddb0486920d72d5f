import { setTimeout as pause } from 'node:timers/promises'
import type { AcknowledgeAnswer, ReceivedJob } from '../../shared/protocol/rest/job-schemas.ts'
import { requestOf } from '../../shared/protocol/rest/request.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { type Acknowledger, bodyOf } from './acknowledger.ts'
import type { QueueError } from './errors.ts'
import { ANSWER_MS, mayRetry, type Nodes, queueErrorOf } from './nodes.ts'

/** A short wait, because a node that has gone silent is noticed only after it. */
const WAIT_MS = 5_000
/** A failover is over by then, and is not worth a report. */
const TROUBLE_MS = 3_000
/** Pauses after a refusal, such as of the login. Somebody may fix its cause, so the worker goes on asking. */
const REFUSED_MS = { first: 100, max: 10_000 }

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

/** Receives jobs for one worker, one request at a time. */
export class Intake {
  readonly #parts: Parts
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

  /** Resolves with up to `max` jobs. It never throws, and goes on asking until a node answers or the intake is stopped. */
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
      const refusedMs = Math.min(REFUSED_MS.max, REFUSED_MS.first * 2 ** (failures - 1))
      if (mayRetry(error)) await nodes.pauseAfter(failures, error, signal)
      else await pause(refusedMs, null, { signal }).catch(() => {})
      if (this.#isStopped) break
      try {
        return (await this.#ask({ max, requestId, waitMs: 0, isRepeat: true })).received
      } catch (next) {
        error = next
      }
    }
    return []
  }

  async #ask(asked: {
    max: number
    requestId: string
    waitMs: number
    isRepeat?: boolean
  }): Promise<AcknowledgeAnswer & { readonly received: Received }> {
    const { nodes, queues, worker, lockMs } = this.#parts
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
    return 'queues' in body
      ? { lost: [], received: body.queues.map(({ records }) => records) }
      : { ...body, received: [body.records] }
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
