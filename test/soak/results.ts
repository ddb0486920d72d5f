// A queue whose senders wait for their results, and whose events are followed.

import { setTimeout as pause } from 'node:timers/promises'
import type { Connection, Job, JobEvent, Queue } from '../../packages/dmq-queue/src/index.ts'
import { until } from '../harness/until.ts'

const ROUND = { jobs: 20, ms: 200 }

type Result = { readonly value: number; readonly attempt: number }

export class Results {
  readonly figures = { results: 0, events: 0, gaps: 0 }
  readonly violations: string[] = []
  readonly #queue: Queue<number>
  readonly #following = new AbortController()
  /** By id: what the sender has got, and what the events have told. */
  readonly #results = new Map<string, string>()
  readonly #told = new Map<string, string>()
  readonly #running: Promise<unknown>[] = []
  #isOver = false

  static async start(connection: Connection): Promise<Results> {
    const settings = {
      partitions: 1,
      replicationFactor: 3,
      attempts: 100,
      lockMs: 5_000,
      backoffMs: 100,
      backoffMaxMs: 500,
    }
    const results = new Results(await connection.createQueue<number>('results', settings))
    const events = await results.#queue.events({ signal: results.#following.signal })
    results.#running.push(
      ...[results.#play(), results.#follow(events)].map(one =>
        one.catch(error => results.violations.push(`${error}`)),
      ),
    )
    return results
  }

  private constructor(queue: Queue<number>) {
    this.#queue = queue
    for (let i = 0; i < 2; i++) queue.work(run, { concurrency: 8, onError() {} })
  }

  async #play(): Promise<void> {
    for (let first = 0; !this.#isOver; first += ROUND.jobs) {
      const jobs = Array.from({ length: ROUND.jobs }, (_, i) => ({
        value: first + i,
        priority: i % 3,
        delayMs: i % 7 === 0 ? 300 : 0,
      }))
      const ids = await this.#queue.sendMany(jobs)
      await Promise.all([pause(ROUND.ms), ...ids.map((id, i) => this.#check(id, first + i))])
    }
  }

  async #check(id: string, value: number): Promise<void> {
    const result = await this.#queue.result<Result>(id)
    this.#results.set(id, JSON.stringify(result))
    this.figures.results += 1
    if (result.value !== value || result.attempt < attemptsOf(value))
      this.violations.push(`job ${value} has the result ${JSON.stringify(result)}`)
    if (value % 10 === 0 && (await this.#queue.log(id)).at(-1) !== `attempt ${result.attempt}`)
      this.violations.push(`job ${value} has lost its log`)
  }

  async #follow(events: AsyncIterable<JobEvent>): Promise<void> {
    for await (const { event, id, result } of events) {
      this.figures.events += 1
      if (event === 'gap') this.figures.gaps += 1
      if (this.#told.has(id!)) this.violations.push(`${id} has the event ${event} after its completion`)
      if (event === 'completed') this.#told.set(id!, JSON.stringify(result))
    }
  }

  /** After the last fault: each result is still stored, and an event has told of it. */
  async finish(): Promise<void> {
    this.#isOver = true
    await this.#running[0]
    await until(
      'the events of all jobs with results',
      async () => this.figures.gaps > 0 || this.#told.size >= this.#results.size,
    )
    this.#following.abort()
    const stored = new Map<string, string>()
    for await (const { id, result } of this.#queue.jobs({ state: 'completed' }))
      stored.set(id!, JSON.stringify(result))
    for (const [id, result] of this.#results)
      if (stored.get(id) !== result || (this.#told.get(id) ?? result) !== result)
        this.violations.push(
          `${id} had the result ${result}; its status has ${stored.get(id)}, and its event ${this.#told.get(id)}`,
        )
  }
}

function attemptsOf(value: number): number {
  return value % 5 === 0 ? 2 : 1
}

async function run({ value, attempt, log, progress }: Job<number>): Promise<Result> {
  await Promise.all([log(`attempt ${attempt}`), progress(50)])
  if (attempt < attemptsOf(value)) throw new Error('not yet')
  return { value, attempt }
}
