// Each workload is one program, which runs on every system.

import assert from 'node:assert/strict'
import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { inParallel } from '../../../src/shared/base/in-parallel.ts'
import { threadsCpuMs } from '../machine.ts'
import { costOf } from '../queues/jobs.ts'
import type { Figures } from '../rows.ts'
import type { Cluster } from './cluster.ts'
import type { Handler, NewJob, Run, System, WorkQueue } from './system.ts'

const HANDLERS = 64
const BULK = { jobs: 400, bytes: 2_000_000 }
const SMALL = 120
const LOOKUPS = 1_000
const IDLE = { settleMs: 3_000, seconds: 10 }

export type Workload = {
  readonly about: string
  /** The smaller of its two sizes. */
  readonly size: number
  /** `topics`: the cluster that has the system's events. */
  measure(system: System, size: number, topics: Cluster): Promise<Figures>
}

type Jobs = { readonly bytes?: number; readonly optionsOf?: (i: number) => Omit<NewJob, 'value'> }

const newName = (): string => `bench-${randomUUID().slice(0, 8)}`
const valueWith = (bytes: number): object => ({ text: randomBytes(bytes).toString('base64').slice(0, bytes) })

async function fill(queue: WorkQueue, count: number, { bytes = SMALL, optionsOf }: Jobs): Promise<void> {
  const value = valueWith(bytes)
  const step = Math.min(BULK.jobs, Math.ceil(BULK.bytes / bytes))
  for (let first = 0; first < count; first += step) {
    const length = Math.min(step, count - first)
    await queue.add(Array.from({ length }, (_, i) => ({ value, ...optionsOf?.(first + i) })))
  }
}

/** Resolves when so many jobs are completed, and their outcomes are confirmed. */
async function complete(
  queue: Pick<WorkQueue, 'work'>,
  count: number,
  handler?: Handler,
  handlers = HANDLERS,
): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  let left = count
  const stop = await queue.work(handlers, async run => {
    if (handler !== undefined) await handler(run)
    if (--left === 0) resolve()
  })
  await promise
  await stop()
}

/** Adds jobs in bulks, and then runs them. `share`: of the jobs that are added, so many run. */
function backlog(
  about: string,
  size: number,
  {
    handler,
    handlers,
    share = 1,
    ...jobs
  }: Jobs & { handler?: Handler; handlers?: number; share?: number } = {},
): Workload {
  return {
    about,
    size,
    async measure(system, count) {
      await using queue = await system.newQueue(newName())
      return await costOf(system.servers, async () => {
        await fill(queue, count, jobs)
        await complete(queue, count * share, handler, handlers)
        return count
      })
    },
  }
}

/** One handler makes so many calls, and awaits each. */
function withinJob(about: string, call: (run: Run, i: number) => Promise<unknown>): Workload {
  return {
    about,
    size: 400,
    async measure(system, count) {
      await using queue = await system.newQueue(newName())
      await fill(queue, 1, {})
      let figures: Figures | undefined
      await complete(queue, 1, async run => {
        figures = await costOf(system.servers, async () => {
          for (let i = 0; i < count; i++) await call(run, i)
          return count
        })
      })
      return figures!
    },
  }
}

/** DMQ's time includes the creation of its queues, since they begin to read at once. */
function events(about: string, queues: number): Workload {
  return {
    about,
    size: 6_000,
    async measure(system, count, topics) {
      const topic = newName()
      await topics.createTopic(topic, count, valueWith(SMALL))
      await using stack = new AsyncDisposableStack()
      const all = await Promise.all(
        Array.from({ length: queues }, async () => stack.use(await system.queueOn(topic, newName()))),
      )
      return await costOf([...new Set([...system.servers, ...topics.servers])], async () => {
        await Promise.all(all.map(async queue => complete(await queue.begin(), count)))
        return count * queues
      })
    },
  }
}

const lookups: Workload = {
  about: 'jobs by their ids, at random in a backlog',
  size: 20_000,
  async measure(system, count) {
    await using queue = await system.newQueue(newName())
    await fill(queue, count, { optionsOf: i => ({ id: `job-${i}` }) })
    return await costOf(system.servers, async () => {
      for (let i = 0; i < LOOKUPS; i++) assert(await queue.has(`job-${randomInt(count)}`))
      return LOOKUPS
    })
  },
}

const idle: Workload = {
  about: 'idle queues with a worker each',
  size: 50,
  async measure(system, count) {
    await using stack = new AsyncDisposableStack()
    await inParallel(Array.from({ length: count }), 8, async () => {
      const queue = stack.use(await system.newQueue(newName()))
      const ran = Promise.withResolvers<void>()
      const stop = await queue.work(4, () => ran.resolve())
      stack.defer(async () => void (await stop()))
      await fill(queue, 1, {})
      await ran.promise
    })
    await pause(IDLE.settleMs)
    const cpuMs = (): number => system.servers.reduce((sum, { pid }) => sum + threadsCpuMs(pid), 0)
    const before = cpuMs()
    await pause(1_000 * IDLE.seconds)
    return { 'server ms/s': (cpuMs() - before) / IDLE.seconds }
  },
}

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  events: events('events to jobs', 1),
  fanOut: events('events to jobs, in three queues', 3),
  backlog: backlog('a backlog of small jobs', 2_400),
  oneHandler: backlog('the same with one handler', 400, { handlers: 1 }),
  '10kB': backlog('values of 10 kB', 800, { bytes: 10_000 }),
  '200kB': backlog('values of 200 kB', 80, { bytes: 200_000 }),
  delays: backlog('delays of up to 80 ms', 2_400, { optionsOf: () => ({ delayMs: randomInt(1, 80) }) }),
  priorities: backlog('500 priorities', 2_400, { optionsOf: () => ({ priority: randomInt(1, 500) }) }),
  unique: backlog('unique ids, each sent twice', 2_400, {
    share: 0.5,
    optionsOf: i => ({ uniqueId: `order-${i >> 1}` }),
  }),
  kept: backlog('the last 800 jobs are kept', 2_400, { optionsOf: () => ({ kept: 800 }) }),
  retries: backlog('two failures, with a backoff of 40 ms', 1_200, {
    optionsOf: () => ({ retries: { attempts: 3, backoffMs: 40 } }),
    handler({ attempt }) {
      if (attempt < 3) throw new Error('the other side is down')
    },
  }),
  reports: backlog('four progresses and log lines in each job', 600, {
    async handler(run) {
      for (let step = 1; step <= 4; step++) {
        await run.progress(25 * step)
        await run.log(`step ${step} is done`)
      }
    },
  }),
  progress: withinJob('awaited progress of one job', (run, i) => run.progress(i)),
  log: withinJob('awaited log lines of one job', (run, i) => run.log(`row ${i} `.padEnd(SMALL, '.'))),
  lookups,
  idle,
}
