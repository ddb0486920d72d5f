import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { inParallel } from '../../../src/shared/base/in-parallel.ts'
import type { ServerProcess } from '../../../test/harness/server-process.ts'
import { within } from '../../../test/harness/until.ts'
import { cpuSeconds } from '../machine.ts'
import type { Figures } from '../rows.ts'
import { percentile } from '../stats.ts'

/** About 1 KB as JSON. */
export const PAYLOAD = 'x'.repeat(1_000)
const IDLE_MS = 5
const ROUND_MS_MAX = 3_600_000

export type Value = { readonly text: string; readonly dueAt?: number; readonly tenant?: string }
export type Stop = () => Promise<unknown>

/** How a worker in another process finds a queue. */
export type WorkerAddress = { readonly name: string } & (
  | { readonly library: string; readonly urls: readonly string[] }
  | { readonly redis: object }
  | { readonly backend: string; readonly options: object }
)

/** One queue of a system under measurement. */
export type BenchQueue = {
  readonly name: string
  /** The processes that hold its jobs. */
  readonly servers: readonly ServerProcess[]
  readonly address?: WorkerAddress
  /** Resolves when the job is stored. With `dueAt` it is for later. */
  send(value: Value): Promise<unknown>
  /** The same for a parent with so many children. */
  sendFlow?(value: Value, children: number): Promise<unknown>
  /** Starts a worker. Its stop resolves when the servers have confirmed the outcomes of all jobs that it has handled. */
  work(concurrency: number, handle: (value: Value) => void): Promise<Stop>
}

/** Does `count` jobs, and resolves with their rate and what they cost. */
export async function costOf(servers: BenchQueue['servers'], work: () => Promise<number>): Promise<Figures> {
  const serverUs = (): number => 1e6 * servers.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0)
  const before = { at: performance.now(), server: serverUs(), client: process.cpuUsage() }
  const count = await within('all jobs are done', work(), ROUND_MS_MAX)
  const { user, system } = process.cpuUsage(before.client)
  return {
    'jobs/s': (1_000 * count) / (performance.now() - before.at),
    'server µs/job': (serverUs() - before.server) / count,
    'client µs/job': (user + system) / count,
  }
}

async function sendAll(queue: BenchQueue, count: number, concurrency: number): Promise<void> {
  await inParallel(
    Array.from({ length: count }),
    concurrency,
    async () => void (await queue.send({ text: PAYLOAD })),
  )
}

/** Runs a worker with an empty handler, beside as many senders as it has places. It counts from the first send to the last confirmed outcome. */
export function rateOf(queue: BenchQueue, count: number, concurrency: number): Promise<Figures> {
  return costOf(queue.servers, async () => {
    const done = Promise.withResolvers<void>()
    let handled = 0
    const stop = await queue.work(concurrency, () => ++handled === count && done.resolve())
    await sendAll(queue, count, concurrency)
    await done.promise
    await stop()
    return count
  })
}

/** Starts the worker of a queue in another process. `rateOf` is as above, and its client is only the sender. */
export async function workerApart(queue: BenchQueue, concurrency = 1) {
  const child = fork(join(import.meta.dirname, 'worker-process.ts'), [
    JSON.stringify(queue.address),
    `${concurrency}`,
  ])
  await once(child, 'message')
  return {
    name: queue.name,
    rateOf: (count: number): Promise<Figures> =>
      costOf(queue.servers, async () => {
        const done = once(child, 'message')
        child.send(count)
        await sendAll(queue, count, concurrency)
        await done
        return count
      }),
    [Symbol.dispose]: (): void => child.disconnect(),
  }
}

/** Sends a job whenever the worker has been waiting for a moment, and measures the time until its handler begins. */
export async function idleLatencyOf(queue: BenchQueue, count: number): Promise<Figures> {
  const waitsMs: number[] = []
  let handled = Promise.withResolvers<number>()
  const stop = await queue.work(1, () => handled.resolve(performance.now()))
  for (; waitsMs.length < count; await pause(IDLE_MS)) {
    handled = Promise.withResolvers()
    const sentAt = performance.now()
    const [begunAt] = await within(
      'a job is handled',
      Promise.all([handled.promise, queue.send({ text: PAYLOAD })]),
    )
    waitsMs.push(begunAt - sentAt)
  }
  await stop()
  return { 'p50 ms': percentile(waitsMs, 0.5), 'p99 ms': percentile(waitsMs, 0.99) }
}

/** Sends 1,000 jobs a second, each due a second later, and measures when their handlers begin. */
export async function latenessOf(queue: BenchQueue, seconds: number): Promise<Figures> {
  const [count, lateMs, done] = [1_000 * seconds, [] as number[], Promise.withResolvers<void>()]
  const stop = await queue.work(
    64,
    ({ dueAt }) => lateMs.push(Date.now() - dueAt!) === count && done.resolve(),
  )
  const [begun, sends] = [Date.now(), [] as Promise<unknown>[]]
  for (; sends.length < count; await pause(5))
    while (sends.length < Math.min(count, Date.now() - begun))
      sends.push(queue.send({ text: PAYLOAD, dueAt: begun + sends.length + 1_000 }))
  await within('all jobs are done', Promise.all([...sends, done.promise]))
  await stop()
  return {
    '99 % ms': percentile(lateMs, 0.99),
    'median ms': percentile(lateMs, 0.5),
    'worst ms': percentile(lateMs, 1),
    'earliest ms': lateMs.reduce((a, b) => Math.min(a, b)),
  }
}
