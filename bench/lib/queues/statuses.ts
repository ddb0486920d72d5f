import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Figures } from '../rows.ts'
import type { DmqQueue, DmqQueues } from './dmq.ts'
import { inBulks, residentMiB } from './own-rows.ts'

const LOOK_UPS = 2_000

/** Each job is its own id, and has one of so many `keys`, if any. Half of them have a priority. */
export async function fillStatuses({ queue }: DmqQueue, count: number, keys = 0): Promise<void> {
  let n = 0
  await inBulks(count, values =>
    queue.sendMany(
      values.map(value => ({
        value,
        id: `${n}`,
        key: keys === 0 ? undefined : `${n % keys}`,
        priority: n++ % 2,
      })),
    ),
  )
}

/** Reads the statuses of random jobs, one at a time. */
export async function lookUpCost({ queue }: DmqQueue, count: number): Promise<Figures> {
  const began = performance.now()
  for (let i = 0; i < LOOK_UPS; i++)
    if ((await queue.job(`${Math.floor(Math.random() * count)}`)) === null)
      throw new Error('a job has no status')
  return { 'look-ups/s': (1_000 * LOOK_UPS) / (performance.now() - began) }
}

/** Kills the leader of the schedule, and measures until its successor answers. That has the log already, so it grows by the statuses. */
export async function loadStatuses(dmq: DmqQueues, { queue }: DmqQueue): Promise<Figures> {
  const topic = queueLogNameOf(queue.name)
  const leader = await dmq.leaderOf(topic)
  const others = dmq.storage.filter(node => node !== leader)
  const before = others.map(residentMiB)
  const killedAt = performance.now()
  await leader.end('SIGKILL')
  if ((await queue.job('0')) === null) throw new Error('the new leader lacks a job')
  // In a fair queue it has to sort the jobs by their keys first.
  await queue.counts()
  const figures = {
    'load s': (performance.now() - killedAt) / 1_000,
    'grown MiB': Math.max(...others.map((node, i) => residentMiB(node) - before[i]!)),
    'node MiB': Math.max(...others.map(residentMiB)),
  }
  leader.start()
  await dmq.leaderOf(topic)
  return figures
}
