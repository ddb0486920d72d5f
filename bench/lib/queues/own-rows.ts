// What only DMQ is asked: whether history, schedules and failures cost it anything.

import { setTimeout as pause } from 'node:timers/promises'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { SendOptions } from '../../../packages/dmq-queue/src/index.ts'
import { numberIn } from '../../../test/harness/proc.ts'
import type { ServerProcess } from '../../../test/harness/server-process.ts'
import { untilSteadily, within } from '../../../test/harness/until.ts'
import type { Figures } from '../rows.ts'
import { request } from '../servers.ts'
import type { DmqQueue, DmqQueues } from './dmq.ts'
import { costOf, PAYLOAD, type Value } from './jobs.ts'

const BULK = 5_000
/** Scheduled jobs are all sent within the first, and fall due within the second. */
const DUE_MS = { after: 10_000, within: 5_000 }
export const MONTH_MS = 30 * 86_400_000

/** Sends small jobs by the thousand. */
export async function inBulks(
  count: number,
  send: (values: readonly Value[]) => Promise<unknown>,
): Promise<void> {
  for (let sent = 0; sent < count; sent += BULK)
    await send(Array.from({ length: Math.min(BULK, count - sent) }, () => ({ text: 'small' })))
}

export function residentMiB({ pid }: ServerProcess): number {
  return numberIn(pid, 'status', 'VmRSS') / 1_024
}

/** Resolves when a handler holds the first job of the queue. It holds it until the connection is closed. */
export async function stickJob({ queue }: DmqQueue): Promise<void> {
  await queue.send({ text: 'stuck' })
  await new Promise<void>(isHeld => queue.work(() => new Promise(() => isHeld())))
}

export async function finishJobs({ queue, work }: DmqQueue, count: number): Promise<void> {
  const done = Promise.withResolvers<void>()
  let handled = 0
  const stop = await work(1_000, () => ++handled === count && done.resolve())
  let sent = 0
  await inBulks(count, async values => {
    // A backlog takes memory, so the sender keeps pace with the worker.
    await untilSteadily('the worker keeps up', async () => sent - handled <= 10 * BULK)
    await queue.sendMany(values.map(value => ({ value })))
    sent += values.length
  })
  await done.promise
  await stop()
}

async function sendBacklog(
  { queue }: DmqQueue,
  count: number,
  optionsOf: (n: number) => SendOptions,
): Promise<void> {
  let n = 0
  await inBulks(count, some =>
    queue.sendMany(some.map(() => ({ value: { text: PAYLOAD }, ...optionsOf(n++) }))),
  )
}

function workCost({ servers, work }: DmqQueue, count: number, concurrency = 64): Promise<Figures> {
  return costOf(servers, async () => {
    const done = Promise.withResolvers<void>()
    let handled = 0
    const stop = await work(concurrency, () => ++handled === count && done.resolve())
    await done.promise
    await stop()
    return count
  })
}

/** Measures the work on jobs that were all sent before. */
export async function backlogCost(
  queue: DmqQueue,
  count: number,
  optionsOf: (n: number) => SendOptions,
  concurrency?: number,
): Promise<Figures> {
  await sendBacklog(queue, count, optionsOf)
  return workCost(queue, count, concurrency)
}

/** Measures from the time at which the first job is due. `shareOf`: when a job is due, from 0 for the first to 1 for the last. */
export async function scheduledCost(
  queue: DmqQueue,
  count: number,
  shareOf: (n: number) => number,
): Promise<Figures> {
  const first = Date.now() + DUE_MS.after
  await sendBacklog(queue, count, n => ({ at: first + Math.round(DUE_MS.within * shareOf(n)) }))
  await pause(Math.max(0, first - Date.now()))
  return workCost(queue, count)
}

/** Kills the leader of a busy queue, or lets it fall silent. Measures until a handler has a job that was sent after that. */
export async function pauseAfterKill(
  dmq: DmqQueues,
  { queue, send, work }: DmqQueue,
  isSilent: boolean,
): Promise<Figures> {
  const leader = await dmq.leaderOf(queueLogNameOf(queue.name))
  const resumed = Promise.withResolvers<number>()
  // The round before may have left jobs.
  const after = crypto.randomUUID()
  let [text, isSending] = ['before', true]
  const stop = await work(64, value => value.text === after && resumed.resolve(performance.now()))
  const sending = (async () => {
    for (; isSending; await pause(2)) await send({ text })
  })()
  await pause(1_000)

  const killedAt = performance.now()
  // A lost machine closes no connection.
  if (isSilent) leader.pause()
  else await leader.end('SIGKILL')
  text = after
  const ms = (await within('work goes on', resumed.promise)) - killedAt
  text = 'before'
  isSending = false
  if (isSilent) await leader.end('SIGKILL')
  await sending
  await stop()
  leader.start()
  return { 'pause ms': ms }
}

/** Kills the leader of a schedule. Its successor has the log already, so what it grows by is the memory of the jobs. */
export async function loadSchedule(dmq: DmqQueues, { queue }: DmqQueue, count: number): Promise<Figures> {
  const topic = queueLogNameOf(queue.name)
  const leader = await dmq.leaderOf(topic)
  const others = dmq.storage.filter(node => node !== leader)
  const before = others.map(residentMiB)
  const killedAt = performance.now()
  await leader.end('SIGKILL')
  const url = `${others[0]!.url}/api/v1/storage/schedules/${topic}`
  await untilSteadily('the schedule is loaded', async () => (await request('GET', url)).body.count === count)
  const figures = {
    MiB: Math.max(...others.map((node, i) => residentMiB(node) - before[i]!)),
    'load s': (performance.now() - killedAt) / 1_000,
  }
  leader.start()
  await dmq.leaderOf(topic)
  return figures
}
