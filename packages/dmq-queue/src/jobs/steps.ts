// The steps and waits of one run of a handler, and the events that it publishes.

import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import { DURABLE_LIMITS, limitFault } from 'dmq-wire/base/durable-limits'
import type { JobStep, PublishedEvent } from 'dmq-wire/rest/durable-schemas'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { checked, shown } from '../checks.ts'
import { invalid, QueueError, textOf } from '../errors.ts'
import { Reject, Retry } from '../handler-errors.ts'
import { type Codec, jsonIfAny, parsed } from '../job-value.ts'
import type { Duration, NewEvent, SignalWaitOptions } from '../types.ts'
import type { Verdict } from '../verdicts.ts'
import { durationOf } from '../when.ts'
import type { JobCalls } from './job-calls.ts'
import { bytesOfEvent, eventOf } from './new-event.ts'

/** A job whose node lacks disk for its step runs again after this time. */
const FULL_MS = 30_000

/** Of the message of a stored failure. */
const MESSAGE_LENGTH = 1_000

type Failure = { readonly name: string; readonly message: string; readonly code?: string | number }

export type Wait = Extract<Verdict, { type: 'wait' }>

type Parts = {
  readonly calls: JobCalls
  readonly codec: Codec
  readonly abort: AbortController
  /** Called when the handler waits, and none of its steps runs any more. The verdict is that wait, unless a step cannot be stored. */
  readonly suspend: (verdict: Verdict) => void
}

/** Has the run whose step is the caller. */
const inStep = new AsyncLocalStorage<Steps>()

export function checkedStepName(what: 'step' | 'signal', name: string): string {
  if (typeof name === 'string' && name !== '' && name.length <= DURABLE_LIMITS.nameLength)
    return name.toWellFormed()
  throw invalid(
    `the name of the ${what} is ${shown(name)}; expected a text of 1 to ${DURABLE_LIMITS.nameLength} characters`,
  )
}

export class Steps {
  readonly events: PublishedEvent[] = []
  /** The wait that the handler has begun. It holds whatever the handler returns. */
  wait: Wait | null = null
  readonly #parts: Parts
  readonly #attempt: { readonly id: string; readonly lock: number }
  readonly #stored = new Map<string, JobStep>()
  /** By name, the failures that an earlier run has caught before a wait, and that this run has not met yet. */
  readonly #storedFailures = new Map<string, Failure[]>()
  /** Those of this run. */
  readonly #failures: { readonly name: string; readonly error: unknown }[] = []
  readonly #used = new Set<string>()
  readonly #running = new Set<Promise<unknown>>()
  /** Of the stored steps, and those that this run has begun. */
  readonly #usage = { count: 0, bytes: 0 }
  #eventBytes = 0
  #state: 'open' | 'suspended' | 'closed' = 'open'

  constructor({ status, steps = [] }: ReceivedJob, parts: Parts) {
    this.#parts = parts
    this.#attempt = { id: status.id, lock: status.lock! }
    for (const step of steps) {
      if (step.kind === 'failure')
        this.#storedFailures.getOrInsert(step.name, []).push(JSON.parse(step.result ?? '{}'))
      else this.#stored.getOrInsert(step.name, step)
      this.#usage.count += 1
      this.#usage.bytes += Buffer.byteLength(step.result ?? '')
    }
  }

  async step(given: string, run: () => unknown): Promise<unknown> {
    const name = checkedStepName('step', given)
    if (typeof run !== 'function')
      throw invalid(`the step ${shown(name)} is ${shown(run)}; expected a function`)
    if (this.#state === 'suspended') return never()
    const failure = this.#storedFailures.get(name)?.shift()
    if (failure !== undefined) throw Object.assign(new Error(failure.message), failure)
    const stored = this.#begin(name, 'step')
    if (stored !== undefined) return parsed(stored.result)
    this.#parts.abort.signal.throwIfAborted()
    const running = this.#run(name, run)
    this.#running.add(running)
    try {
      return await running
    } catch (error) {
      // Its handler may catch that, and try it again.
      this.#used.delete(name)
      this.#usage.count -= 1
      this.#failures.push({ name, error })
      throw error
    } finally {
      this.#running.delete(running)
    }
  }

  async #run(name: string, run: () => unknown): Promise<unknown> {
    const { calls, codec, abort } = this.#parts
    const returned = await inStep.run(this, run)
    let result: string | undefined
    try {
      result = jsonIfAny(returned, codec.isLossy)
    } catch (cause) {
      throw unstored(name, cause)
    }
    const bytes = Buffer.byteLength(result ?? '')
    const fault = limitFault('steps', { count: 0, bytes: this.#usage.bytes }, bytes)
    if (fault !== null) throw unstored(name, new QueueError('MESSAGE_TOO_LARGE', fault))
    const step = { ...this.#attempt, name, ...(result !== undefined && { result }) }
    const { error } = await calls.tryChange({ step }, 'waits', abort.signal)
    if (error === undefined) {
      this.#usage.bytes += bytes
      return parsed(result ?? null)
    }
    const cause = new QueueError(error.code, error.message)
    if (cause.code === 'MESSAGE_TOO_LARGE') throw unstored(name, cause)
    throw cause.code === 'KAFKA_STORAGE_ERROR'
      ? new Retry(cause.message, { delayMs: FULL_MS, counts: false, cause })
      : cause
  }

  async sleep(name: string, time: Duration): Promise<void> {
    await this.#waitFor({
      type: 'wait',
      name: checkedStepName('step', name),
      delayMs: durationOf('the time', time),
    })
  }

  async waitForSignal(given: string, options: SignalWaitOptions = {}): Promise<unknown> {
    const signal = checkedStepName('signal', given)
    const { timeout, step = signal } = checked('waitForSignal', options)
    const name = checkedStepName('step', step)
    if (timeout !== undefined)
      return this.#waitFor({ type: 'wait', name, signal, delayMs: durationOf('timeout', timeout) })
    // A wait is stored with an end. A handler that has given none would take that for the signal.
    for (let year = 1; ; year++) {
      const own =
        year === 1 ? name : `year ${year} of ${name}`.slice(0, DURABLE_LIMITS.nameLength).toWellFormed()
      const value = this.#waitFor({ type: 'wait', name: own, signal, delayMs: DELAY_MS_MAX })
      if (value !== undefined) return value
    }
  }

  /** Unless the wait is over, it never settles. So no `catch` takes it for an error. */
  #waitFor(wait: Wait): unknown {
    if (this.#state === 'suspended') return never()
    this.#refuseInStep('wait')
    if (this.wait !== null && !this.#stored.has(wait.name))
      throw invalid(
        `a job waits for one thing at a time, and ${shown(wait.name)} was begun beside ${shown(this.wait.name)}. Await one after the other: a signal that comes early is kept`,
      )
    const stored = this.#begin(wait.name, wait.signal === undefined ? 'sleep' : 'signal')
    if (stored !== undefined) return parsed(stored.result)
    this.wait = wait
    void this.#suspendWhenIdle(wait)
    return never()
  }

  /** The end of a step may begin the next one of its branch. */
  async #suspendWhenIdle(wait: Wait): Promise<void> {
    for (await nextTurn(); this.#running.size > 0; await nextTurn()) await Promise.allSettled(this.#running)
    if (this.#state !== 'open') return
    this.#state = 'suspended'
    this.#parts.suspend(
      await this.storeFailures().then(
        () => wait,
        error => ({ type: 'release', reason: textOf(error) }),
      ),
    )
  }

  /** Without them the next run could take another path, and never come back to its wait. */
  async storeFailures(): Promise<void> {
    const { calls, abort } = this.#parts
    for (const { name, error: thrown } of this.#failures.splice(0)) {
      const step = { ...this.#attempt, name, hasFailed: true, result: JSON.stringify(failureOf(thrown)) }
      const { error } = await calls.tryChange({ step }, 'waits', abort.signal)
      if (error !== undefined) throw new QueueError(error.code, error.message)
    }
  }

  /** Returns the step with this name that an earlier run has stored. */
  #begin(name: string, kind: JobStep['kind']): JobStep | undefined {
    this.#requireOpen(`the step ${shown(name)}`)
    if (this.#used.has(name))
      throw invalid(
        `the name ${shown(name)} is used twice in one attempt. Give each step, sleep and wait its own, such as ${shown(`${name}-2`)}`,
      )
    const stored = this.#stored.get(name)
    if (stored !== undefined && stored.kind !== kind)
      throw invalid(
        `${shown(name)} is stored as a ${stored.kind}, and is now used as a ${kind}. Give it a new name`,
      )
    const fault = stored === undefined ? limitFault('steps', this.#usage, 0) : null
    if (fault !== null)
      throw new Reject(`${fault}. For more, use a flow`, {
        cause: new QueueError('MESSAGE_TOO_LARGE', fault),
      })
    this.#used.add(name)
    if (stored === undefined) this.#usage.count += 1
    return stored
  }

  publish(topic: string, given: NewEvent): void {
    this.#refuseInStep('publish')
    this.#requireOpen('publish')
    const event = eventOf(topic, given, this.#parts.codec)
    const bytes = bytesOfEvent(event)
    const fault = limitFault('events', { count: this.events.length, bytes: this.#eventBytes }, bytes)
    if (fault !== null) throw new QueueError('MESSAGE_TOO_LARGE', fault)
    this.events.push(event)
    this.#eventBytes += bytes
  }

  #refuseInStep(what: string): void {
    if (inStep.getStore() === this)
      throw invalid(
        `a job cannot ${what} inside a step, since a later run skips that step. Do it after the step`,
      )
  }

  #requireOpen(what: string): void {
    if (this.#state === 'closed') throw invalid(`${what} comes after the end of its handler. Await it there`)
  }

  /** Lets no step begin any more. Resolves when those that run are stored, so that the next attempt does not repeat them. */
  async close(): Promise<void> {
    if (this.#state === 'open') this.#state = 'closed'
    await Promise.allSettled(this.#running)
  }
}

function failureOf(error: unknown): Failure {
  const { name, message, code } = Object(error) as Record<string, unknown>
  return {
    name: typeof name === 'string' ? name : 'Error',
    message: (typeof message === 'string' ? message : textOf(error)).slice(0, MESSAGE_LENGTH),
    ...((typeof code === 'string' || typeof code === 'number') && { code }),
  }
}

/** A new one each time, so that it goes with the handler that awaits it. */
function never(): Promise<never> {
  return new Promise(() => {})
}

/** The job gets no other attempt, which would do the work again and return the same. */
function unstored(name: string, cause: unknown): Reject {
  return new Reject(`the step ${shown(name)} has run, but its result cannot be stored: ${textOf(cause)}`, {
    cause,
  })
}
