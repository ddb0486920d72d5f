import { invalid } from './errors.ts'
import { Reject, Retry, WaitFor } from './handler-errors.ts'
import type { BatchHandler, BatchJob, Job } from './types.ts'

/** Stands for the attempt of one job. */
type Member = object
export type Outcome = { readonly result: unknown } | { readonly error: unknown }

/** Jobs that share one call of a handler. Each keeps its own attempt, with its lock, reports and verdict. */
export class Batch<Value> {
  readonly #handler: BatchHandler<Value>
  /** In their order. Null: its value is still being parsed. */
  readonly #jobs: Map<Member, BatchJob<Value> | null>
  readonly #outcomes = new Map<Member, Outcome>()
  /** A verdict that a step or the children of one job have raised says nothing of the other jobs. */
  readonly #verdicts = new Map<unknown, Member>()
  readonly #ended = Promise.withResolvers<Outcome>()
  #missing: number
  #isOver = false

  constructor(members: readonly Member[], handler: BatchHandler<Value>) {
    this.#handler = handler
    this.#jobs = new Map(members.map(member => [member, null]))
    this.#missing = members.length
  }

  /** True: all its attempts have ended. */
  get isEmpty(): boolean {
    return this.#jobs.size === 0
  }

  /** Takes the place of the handler for one job. */
  async join(member: Member, job: Job<Value>): Promise<unknown> {
    const decide = (outcome: Outcome): void => {
      if (this.#isOver)
        throw invalid(`the outcome of job ${job.id} comes after the end of its handler. Await it there`)
      this.#outcomes.set(member, outcome)
    }
    const own = (error: unknown): never => {
      if (error instanceof Reject || error instanceof Retry || error instanceof WaitFor)
        this.#verdicts.set(error, member)
      throw error
    }
    const { step, addChildren } = job
    this.#jobs.set(
      member,
      Object.assign(job, {
        step: (name: string, run: () => unknown) => step(name, run).catch(own),
        addChildren: (...all: Parameters<typeof addChildren>) => addChildren(...all).catch(own),
        succeed: (result?: unknown) => decide({ result }),
        fail: (error: unknown) => decide({ error }),
        sleep: refuseWait,
        waitForSignal: refuseWait,
      }),
    )
    this.#arrived()
    const ofAll = await this.#ended.promise
    const outcome = this.#outcomes.get(member) ?? ofAll
    if (!('error' in outcome)) return outcome.result
    const { error } = outcome
    if (outcome !== ofAll || this.#verdicts.get(error) === member) throw error
    if (this.#verdicts.has(error))
      throw new Retry('another job has ended the handler of its batch', {
        counts: false,
        delayMs: 0,
        cause: error,
      })
    if (!(error instanceof WaitFor)) throw error
    throw invalid('WaitFor would give its children to each job of the batch. Give it to one, with job.fail')
  }

  /** Undefined: its handler has not decided this job alone. */
  outcomeOf(member: Member): Outcome | undefined {
    return this.#outcomes.get(member)
  }

  /** To be called when an attempt has ended, also one that never came to its handler. */
  leave(member: Member): void {
    const isMissing = this.#jobs.get(member) === null
    this.#jobs.delete(member)
    if (isMissing) this.#arrived()
  }

  #arrived(): void {
    if (--this.#missing > 0 || this.isEmpty) return
    const end = (outcome: Outcome): void => {
      this.#isOver = true
      this.#ended.resolve(outcome)
    }
    void Promise.try(this.#handler, [...this.#jobs.values()] as BatchJob<Value>[]).then(
      () => end({ result: undefined }),
      error => end({ error }),
    )
  }
}

async function refuseWait(): Promise<never> {
  throw invalid(
    'a job of a batch cannot sleep or wait for a signal, since the others would wait with it. Use work',
  )
}
