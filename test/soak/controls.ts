// A queue with limits, on which unique and repeating jobs run, and single jobs are retried and removed.

import { setTimeout as pause } from 'node:timers/promises'
import { type Connection, type Job, type Queue, Reject, Retry } from '../../packages/dmq-queue/src/index.ts'
import { until } from '../harness/until.ts'

const LIMITS = { perSecond: 50, burst: 10, running: 3 }
const TICK_MS = 1_000
const ROUND_MS = 300

/** `sender`: which of the two sends of a unique job this is. */
type Value = { readonly kind: 'tick' | 'unique' | 'retried' | 'removed'; readonly sender?: number }

/** The library does not repeat a retry or a removal whose outcome is unknown. That is up to its caller. */
function surely(change: () => Promise<boolean>): Promise<unknown> {
  return until('a change of a job has a known outcome', () =>
    change().then(
      () => true,
      (error: { mayBeStored?: boolean }) => (error.mayBeStored ? false : Promise.reject(error)),
    ),
  )
}

export class Controls {
  readonly figures = { rounds: 0, ticks: 0, mostRunning: 0 }
  readonly violations: string[] = []
  readonly #queue: Queue<Value>
  readonly #begunAt = performance.now()
  readonly #running = new Set<AbortSignal>()
  /** By id: the senders whose job has run, and the one that was told that it was stored. */
  readonly #ran = new Map<string, Set<number>>()
  readonly #winners = new Map<string, number>()
  /** By the id of a job, or the time of a run. */
  readonly #runIds = new Map<string, string>()
  /** The ids of jobs that may succeed now, and of those that have. */
  readonly #fixed = new Set<string>()
  readonly #succeeded = new Set<string>()
  readonly #removed = new Set<string>()
  readonly #rounds: Promise<void>
  #attempts = 0
  #lastTickAt = 0
  #isOver = false

  static async start(connection: Connection): Promise<Controls> {
    const queue = await connection.createQueue<Value>('limited', {
      partitions: 1,
      replicationFactor: 3,
      attempts: 25,
      rate: `${LIMITS.perSecond}/s`,
      burst: LIMITS.burst,
      maxRunning: LIMITS.running,
    })
    await queue.repeat('tick', { kind: 'tick' }, { everyMs: TICK_MS })
    return new Controls(queue)
  }

  private constructor(queue: Queue<Value>) {
    this.#queue = queue
    for (let i = 0; i < 2; i++) queue.work(job => this.#run(job), { concurrency: 8, onError() {} })
    this.#rounds = this.#play().catch(error => void this.violations.push(`${error}`))
  }

  async #run(job: Job<Value>): Promise<void> {
    const { id, runId, value, dueAt, signal } = job
    const name = value.kind === 'tick' ? `the run of ${dueAt}` : id
    if ((this.#runIds.get(name) ?? runId) !== runId) this.violations.push(`${name} has become two jobs`)
    this.#runIds.set(name, runId)
    this.#checkLimits(signal)
    await pause(20)
    this.#running.delete(signal)
    if (value.kind === 'tick') {
      this.figures.ticks += 1
      this.#lastTickAt = Math.max(this.#lastTickAt, dueAt)
      if (dueAt % TICK_MS !== 0 || dueAt > Date.now()) this.violations.push(`a run has the time ${dueAt}`)
    } else if (value.kind === 'unique') {
      this.#ran.set(id, (this.#ran.get(id) ?? new Set<number>()).add(value.sender!))
    } else if (value.kind === 'removed') {
      if (this.#removed.has(id)) this.violations.push(`${id} has run after its removal`)
      throw new Retry('as planned', { delay: '1d' })
    } else if (this.#fixed.has(id)) this.#succeeded.add(id)
    else throw new Reject('as planned')
  }

  #checkLimits(signal: AbortSignal): void {
    const running = [...this.#running.add(signal)].filter(({ aborted }) => !aborted).length
    this.figures.mostRunning = Math.max(this.figures.mostRunning, running)
    if (running > LIMITS.running) this.violations.push(`${running} jobs run at a time`)
    const seconds = (performance.now() - this.#begunAt) / 1_000
    if (++this.#attempts > LIMITS.burst + LIMITS.perSecond * seconds)
      this.violations.push(`${this.#attempts} attempts have begun in ${seconds} s`)
  }

  async #play(): Promise<void> {
    for (; !this.#isOver; await pause(ROUND_MS)) {
      const round = this.figures.rounds++
      const ids = Array.from({ length: 10 }, (_, i) => `unique-${round}-${i}`)
      await Promise.all([...ids.map(id => this.#sendTwice(id)), this.#retryOne(), this.#removeOne()])
    }
  }

  async #sendTwice(id: string): Promise<void> {
    const stored = new Set([0, 1])
    const send = (sender: number): Promise<string> =>
      this.#queue.send(
        { kind: 'unique', sender },
        { id, unique: '1d', onDuplicate: () => stored.delete(sender) },
      )
    const first = send(0)
    // Every other id meets a job that is delivered already.
    if (this.#winners.size % 2 === 0) await first
    await Promise.all([first, send(1)])
    if (stored.size !== 1) this.violations.push(`${stored.size} sends of ${id} were stored`)
    this.#winners.set(id, [...stored][0]!)
  }

  async #sendUntil(kind: Value['kind'], state: string): Promise<string> {
    const id = await this.#queue.send({ kind })
    await until(`${id} is ${state}`, async () => (await this.#queue.job(id))?.phase === state)
    return id
  }

  async #retryOne(): Promise<void> {
    const id = await this.#sendUntil('retried', 'dead')
    this.#fixed.add(id)
    await surely(() => this.#queue.retry(id))
  }

  async #removeOne(): Promise<void> {
    const id = await this.#sendUntil('removed', 'retrying')
    await surely(() => this.#queue.remove(id))
    this.#removed.add(id)
  }

  /** To be called after the last fault. */
  async finish(): Promise<void> {
    this.#isOver = true
    await this.#rounds
    const calmAt = Date.now()
    await until('the repeating job goes on', async () => this.#lastTickAt > calmAt)
    await this.#queue.stopRepeating('tick')
    let counts: unknown
    await until(
      () => `the limited queue has no job left: ${JSON.stringify(counts)}`,
      async () => {
        const all = await this.#queue.counts()
        const { isComplete, available, running, retrying, blocked, scheduled, dead } = all
        counts = all
        return (
          isComplete && [available, running, retrying, blocked, scheduled, dead].every(count => count === 0)
        )
      },
    )
    for (const [id, winner] of this.#winners) {
      const senders = [...(this.#ran.get(id) ?? [])].join()
      if (senders !== `${winner}`)
        this.violations.push(`${id} of sender ${winner} was stored, and that of [${senders}] has run`)
    }
    for (const id of this.#fixed.difference(this.#succeeded))
      this.violations.push(`${id} was retried, and has not run`)
  }
}
