// The workers of a seed. Their handlers follow the scripts of their jobs, and write down when they begin and end.

import { once } from 'node:events'
import { setTimeout as work } from 'node:timers/promises'
import * as bullmq from 'bullmq'
import { rateLimitGroup } from '../../../packages/dmq-bullmq/src/index.ts'
import {
  type Job as OwnJob,
  Reject,
  Retry,
  WaitFor,
  type Worker,
} from '../../../packages/dmq-queue/src/index.ts'
import { Chance } from '../../harness/chance.ts'
import type { Job, Outcome, Run, RunEnd, Sent } from '../history.ts'
import { HOUR_MS, type WorkerPlan } from '../world.ts'
import { type Deed, type Draft, type Drafts, valueFor, withDescendants } from './drafts.ts'
import { bullOptionsOf, newChildOf } from './options.ts'
import { refusalOf, type Scene, type Value } from './scene.ts'

export const TRACE_HEADER = 'trace'
/** So long a handler works, which lets an operator meet a backlog. */
const WORK_MS = 2
const SHORT_HOLD_MS = 20
const CHILDREN_AT_ONCE = 500

/** What a handler does in the end, and how the history calls that. */
type Ending = { readonly outcome: Outcome; readonly end: () => unknown }

type Begun = Omit<Run, 'type' | 'begun' | 'end' | 'job'> & { readonly value: Value; readonly queue: string }

export class Workers {
  /** How many runs have begun. */
  begun = 0
  readonly #scene: Scene
  readonly #drafts: Drafts
  readonly #seed: number
  readonly #all: (Worker | bullmq.Worker<Value>)[]
  /** Null: they are paused, and no handler hangs. */
  #hang: PromiseWithResolvers<void> | null = Promise.withResolvers()

  constructor(scene: Scene, drafts: Drafts, seed: number) {
    this.#scene = scene
    this.#drafts = drafts
    this.#seed = seed
    this.#all = scene.world.workers.map((plan, i) => this.#start(plan, i))
  }

  #start(
    { library, queues, concurrency, prefetch }: WorkerPlan,
    index: number,
  ): Worker | bullmq.Worker<Value> {
    if (library === 'bullmq')
      return this.#scene.bullWorker(queues[0]!, job => this.#runInBullmq(job), concurrency)
    const connection = this.#scene.connection('admin', `worker ${index}`)
    const own = queues.map(name => connection.queue<Value>(name))
    return connection.work(own, job => this.#run(job), { concurrency, prefetch, onError: () => {} })
  }

  get arePaused(): boolean {
    return this.#hang === null
  }

  endHangs(): void {
    this.#hang?.resolve()
    this.#hang &&= Promise.withResolvers()
  }

  async pause(): Promise<void> {
    if (this.arePaused) return
    this.endHangs()
    this.#hang = null
    await Promise.all(this.#all.map(worker => worker.pause()))
  }

  async resume(): Promise<void> {
    if (!this.arePaused) return
    this.#hang = Promise.withResolvers()
    await Promise.all(this.#all.map(worker => worker.resume()))
  }

  /** As a deploy does. A worker of dmq-queue gets no time for its running jobs. */
  async restart(index: number): Promise<void> {
    const old = this.#all[index]!
    if (old instanceof bullmq.Worker) await this.pause().then(() => old.close())
    else await old.stop({ graceMs: 0 })
    const worker = this.#start(this.#scene.world.workers[index]!, index)
    this.#all[index] = worker
    if (this.arePaused) await worker.pause()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.endHangs()
    this.#hang = null
    await Promise.all(
      this.#all.map(one => (one instanceof bullmq.Worker ? one.close(true) : one.stop({ graceMs: 0 }))),
    )
  }

  // Handlers.

  async #record(
    begun: Begun,
    name: string,
    isAborted: () => boolean,
    handle: (job: Job) => Promise<Ending>,
  ): Promise<unknown> {
    const scene = this.#scene
    const { value, queue, ...facts } = begun
    const job = value.job === name ? scene.jobs.get(name)! : this.#runOfCron(name, begun)
    const run: Omit<Run, 'end'> & { end: RunEnd | null } = {
      type: 'run',
      job: name,
      begun: scene.tick(),
      ...facts,
      end: null,
    }
    scene.events.push(run)
    this.begun += 1
    let ending: Ending
    try {
      await work(WORK_MS)
      ending = await handle(job)
    } catch (error) {
      run.end = { at: scene.tick(), outcome: 'stopped', isAborted: isAborted(), refusal: refusalOf(error) }
      throw error
    }
    run.end = { at: scene.tick(), outcome: ending.outcome, isAborted: isAborted() }
    return ending.end()
  }

  #runOfCron(name: string, { queue, id, value }: Begun): Job {
    const known = this.#scene.jobs.get(name)
    if (known !== undefined) return known
    const { job } = this.#drafts.draw(this.#chanceOf(name), { queue, way: 'cron', key: null }, name)
    const own = { ...job, id, lot: value.lot }
    this.#add([own], 'cron', this.#scene.tick())
    return own
  }

  /** The same job draws the same again. */
  #chanceOf(name: string): Chance {
    return new Chance(
      [...name].reduce((hash, one) => (31 * hash + one.charCodeAt(0)) % 2 ** 20, this.#seed % 2 ** 20),
    )
  }

  #add(jobs: readonly Job[], call: string, at: number): { outcome: Sent['outcome']; heard: number }[] {
    const { events, jobs: all } = this.#scene
    const sends = jobs
      .filter(({ name }) => !all.has(name))
      .map(job => ({
        type: 'sent' as const,
        job,
        call,
        asked: at,
        heard: at,
        outcome: 'unknown' as Sent['outcome'],
      }))
    for (const sent of sends) events.push(sent)
    for (const { job } of sends) all.set(job.name, job)
    return sends
  }

  #nextDeed({ name }: Job): Deed | undefined {
    return this.#drafts.scripts.get(name)?.deeds.shift()
  }

  /** A handler that is going to hang also does so between two children that it adds. */
  #isSlow({ name }: Job): boolean {
    return this.#drafts.scripts.get(name)?.deeds[0] === 'hangs'
  }

  async #hangs(signal?: AbortSignal): Promise<void> {
    if (this.#hang === null || signal?.aborted) return
    await Promise.race([this.#hang.promise, ...(signal === undefined ? [] : [once(signal, 'abort')])])
  }

  /** Those that are the same in both libraries. */
  async #endingOf(deed: Deed | undefined, signal?: AbortSignal): Promise<Ending> {
    if (deed === 'hangs') await this.#hangs(signal)
    if (deed === 'throws') return { outcome: 'failed', end: throwing(new Error('it fails by its script')) }
    if (deed === 'returnsTooMuch') return { outcome: 'unstorable', end: () => 'x'.repeat(1_100_000) }
    if (deed !== 'returnsCycle') return { outcome: 'succeeded', end: () => 'done' }
    const cycle: Record<string, unknown> = {}
    return { outcome: 'unstorable', end: () => Object.assign(cycle, { cycle }) }
  }

  #run(own: OwnJob<Value>): Promise<unknown> {
    const { value, queue, id, runId, key, dueAt, attempt, isLastAttempt, waits, headers, signal } = own
    const begun = { value, queue, id, runId, key, dueAt, attempt, isLast: isLastAttempt, waits }
    const name = isCron(value) ? `${value.job}@${runId}` : value.job
    return this.#record(
      { ...begun, library: 'dmq-queue', isTraced: TRACE_HEADER in headers },
      name,
      () => signal.aborted,
      async job => {
        const grows = this.#drafts.scripts.get(name)?.grows ?? 0
        if (grows > 0 && waits === 0 && job.way !== 'bullmq') return this.#grow(own, job, grows)
        if (waits > 0) await own.children()
        const deed = this.#nextDeed(job)
        if (deed === 'reports') await Promise.all([own.progress(50), own.log('half'), own.update(value)])
        if (deed === 'rejects')
          return { outcome: 'rejected', end: throwing(new Reject('it is rejected by its script')) }
        if (deed !== 'postpones' && deed !== 'holdsKey' && deed !== 'holdsQueue')
          return this.#endingOf(deed, signal)
        const holdsKey = deed === 'holdsKey' && key !== null
        const delayMs = deed === 'postpones' || name.length % 2 === 0 ? HOUR_MS : SHORT_HOLD_MS
        const options = {
          counts: false,
          holdsKey,
          ...(deed === 'holdsQueue' ? { holdsQueue: true, delayMs: SHORT_HOLD_MS } : { delayMs }),
        }
        return { outcome: 'postponed', end: throwing(new Retry('429', options)) }
      },
    )
  }

  /** Few children go with the end of the attempt, and many in parts before it. */
  async #grow(own: OwnJob<Value>, parent: Job, count: number): Promise<Ending> {
    const chance = this.#chanceOf(`${parent.name}/`)
    const children = this.#drafts
      .childrenOf(chance, parent, { way: 'dmq-queue', fanOut: [count], isBare: count > 10 })
      .map((draft): Draft => ({ ...draft, job: { ...draft.job, isAddedLater: true } }))
    const add = (some: readonly Draft[], call: string) =>
      this.#add(
        some.flatMap(withDescendants).map(({ job }) => job),
        call,
        this.#scene.tick(),
      )
    const isSlow = count <= 10 && this.#isSlow(parent)
    if (count <= 10 && chance.happens(0.5) && !isSlow) {
      add(children, 'WaitFor')
      return { outcome: 'waited', end: throwing(new WaitFor(children.map(newChildOf))) }
    }
    const atOnce = isSlow ? 1 : CHILDREN_AT_ONCE
    for (let i = 0; i < count; i += atOnce) {
      if (i > 0 && isSlow) await this.#hangs(own.signal)
      const part = children.slice(i, i + atOnce)
      const sends = add(part, 'job.addChildren')
      await own.addChildren(part.map(newChildOf))
      for (const sent of sends) Object.assign(sent, { outcome: 'stored', heard: this.#scene.tick() })
    }
    return { outcome: 'waited', end: throwing(new WaitFor()) }
  }

  /**
   * Adds children one by one, and may hang between two. When they have finished it adds one more, with the id of one that is gone.
   * Resolves with whether there may be children to wait for.
   */
  async #growInBullmq(own: bullmq.Job<Value>, parent: Job, count: number): Promise<boolean> {
    const scene = this.#scene
    const chance = this.#chanceOf(`${parent.name}/`)
    const all = this.#drafts
      .childrenOf(chance, parent, { way: 'bullmq', fanOut: [count + 1], isLeaf: true })
      .map((draft): Draft => ({ ...draft, job: { ...draft.job, isAddedLater: true, ifFailed: 'ignore' } }))
    const first = { ...all[0]!.job, keepsNothing: true, isIdShared: true }
    const last = { ...all.at(-1)!.job, queue: first.queue, id: first.id, isIdShared: true }
    const isLacking = ({ name }: Job): boolean => !scene.jobs.has(name)
    const add = async (draft: Draft, job: Job): Promise<void> => {
      const [sent] = this.#add([job], 'BullMQ Queue.add with a parent', scene.tick())
      const opts = {
        ...bullOptionsOf({ ...draft, job }, scene.world),
        parent: { id: own.id!, queue: own.queueQualifiedName },
      }
      await scene.bullQueue(job.queue).add('job', valueFor(job), opts)
      Object.assign(sent!, { outcome: 'stored', heard: scene.tick() })
    }
    for (const [i, draft] of all.slice(0, -1).entries()) {
      const job = i === 0 ? first : draft.job
      if (!isLacking(job)) continue
      if (i > 0 && (this.#isSlow(parent) || chance.happens(0.3))) await this.#hangs()
      await add(draft, job)
    }
    if ((await own.getDependenciesCount({ unprocessed: true })).unprocessed) return true
    if (!isLacking(last) || (await scene.bullQueue(first.queue).getJob(first.id!)) !== undefined) return false
    await add(all.at(-1)!, last)
    return true
  }

  /** If its children have finished meanwhile, it runs again at once. */
  async #waitInBullmq(own: bullmq.Job<Value>): Promise<never> {
    if (!(await own.moveToWaitingChildren(own.token!))) await own.moveToWait(own.token)
    throw new bullmq.WaitingChildrenError()
  }

  #runInBullmq(own: bullmq.Job<Value>): Promise<unknown> {
    const { data: value, queueName: queue, attemptsMade, opts } = own
    const name = isCron(value) ? `${value.job}@${own.id}-${own.timestamp}` : value.job
    const attempt = attemptsMade + 1
    const begun = { value, queue, id: own.id!, attempt, isLast: attempt >= (opts.attempts ?? 0), waits: 0 }
    const untold = { runId: undefined, key: undefined, dueAt: undefined, isTraced: undefined }
    return this.#record(
      { ...begun, ...untold, library: 'bullmq' },
      name,
      () => false,
      async job => {
        const grows = job.way === 'bullmq' ? (this.#drafts.scripts.get(name)?.grows ?? 0) : 0
        if (grows > 0 && (await this.#growInBullmq(own, job, grows)))
          return { outcome: 'waited', end: () => this.#waitInBullmq(own) }
        const deed = this.#nextDeed(job)
        if (deed === 'reports')
          await Promise.all([own.updateProgress(50), own.log('half'), own.updateData(value)])
        if (deed === 'rejects')
          return {
            outcome: 'rejected',
            end: throwing(new bullmq.UnrecoverableError('it is rejected by its script')),
          }
        // BullMQ itself throws on that, as it does on Redis.
        if (deed === 'returnsCycle') return { ...(await this.#endingOf(deed)), outcome: 'failed' }
        // The move frees its slot, so the run has ended before it.
        if (deed === 'postpones')
          return {
            outcome: 'postponed',
            end: () =>
              own.moveToDelayed(Date.now() + HOUR_MS, own.token).then(throwing(new bullmq.DelayedError())),
          }
        if (deed !== 'holdsKey' || job.way !== 'bullmq' || job.key === null) return this.#endingOf(deed)
        rateLimitGroup(own, SHORT_HOLD_MS)
        return { outcome: 'postponed', end: throwing(bullmq.Worker.RateLimitError()) }
      },
    )
  }
}

function isCron({ job }: Value): boolean {
  return /^cron-\d$/.test(job)
}

function throwing(error: Error): () => never {
  return () => {
    throw error
  }
}
