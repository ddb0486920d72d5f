// Does a job cost the same in any order? npm run bench -- job-order [--jobs N] [--checkout VERSION]
//
// Each row has a storage node of its own, and a backlog that is far larger than its caches. The time ends when all jobs have run.

import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { SendOptions } from '../packages/dmq-queue/src/index.ts'
import { table } from '../src/clients/cli/table.ts'
import { numberIn } from '../test/harness/proc.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type DmqQueue, DmqQueues } from './lib/queues/dmq.ts'
import { built, checkoutOf } from './lib/releases.ts'
import { cellOf } from './lib/rows.ts'

const BULK = 500
const DUE_WITHIN_MS = 1_000
const KEYS = 10_000

const values = benchOptions('job-order', 'Does a job cost the same in any order?', {
  jobs: [100_000, 'the jobs of each backlog'],
  bytes: [1_000, 'of each value'],
  only: ['', 'measure the first row, and those whose names have this'],
  limit: [60, 'the seconds after which a row counts what has run'],
  checkout: ['', 'a commit or a folder to measure in the place of this one'],
})

/** Visits each job once, in an order that has nothing to do with that of their sends. */
const scattered = (i: number): number => (i * 7_919) % values.jobs
const dueAt = (from: number, place: number): Date => new Date(from + (DUE_WITHIN_MS * place) / values.jobs)

type Order = {
  readonly optionsOf: (i: number, dueFrom: number) => SendOptions
  readonly isDelayed?: true
  readonly fair?: true
}

const ORDERS: Readonly<Record<string, Order>> = {
  'in the order of their sends': { optionsOf: () => ({}) },
  'with 100 priorities': { optionsOf: i => ({ priority: 1 + (scattered(i) % 100) }) },
  'fair, with 10,000 keys sent one by one': {
    optionsOf: i => ({ key: `${Math.floor((KEYS * i) / values.jobs)}` }),
    fair: true,
  },
  'due in the order of their sends': { optionsOf: (i, from) => ({ at: dueAt(from, i) }), isDelayed: true },
  'due at scattered times': { optionsOf: (i, from) => ({ at: dueAt(from, scattered(i)) }), isDelayed: true },
}

async function fill({ queue }: DmqQueue, { optionsOf }: Order, dueFrom: number): Promise<void> {
  const value = { text: randomBytes(values.bytes).toString('base64').slice(0, values.bytes) }
  for (let first = 0; first < values.jobs; first += BULK) {
    const length = Math.min(BULK, values.jobs - first)
    await queue.sendMany(Array.from({ length }, (_, i) => ({ value, ...optionsOf(first + i, dueFrom) })))
  }
}

/** Resolves with the jobs that have run. */
async function drain(queue: DmqQueue): Promise<number> {
  let count = 0
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = setTimeout(resolve, 1_000 * values.limit)
  await queue.work(64, async () => void (++count === values.jobs && resolve()))
  await promise
  clearTimeout(timer)
  return count
}

const folder = join('.dmq', `bench-job-order-${process.pid}`)
const checkout = values.checkout === '' ? undefined : built(checkoutOf(values.checkout))
const rows: { readonly name: string; readonly rate: number; readonly read: number }[] = []
console.log(machineLine())
let fillMs = 0
const chosen = Object.entries(ORDERS).filter(([name], i) => i === 0 || name.includes(values.only))
for (const [name, order] of chosen)
  try {
    await using dmq = await DmqQueues.start(folder, 1, checkout)
    const queue = await dmq.newQueue(name, order.fair ? { fair: true } : {})
    const began = Date.now()
    const dueFrom = began + 1.5 * fillMs
    await fill(queue, order, dueFrom)
    fillMs = Math.max(fillMs, Date.now() - began)
    if (order.isDelayed) await pause(Math.max(0, dueFrom - Date.now()))

    const readBytes = (): number => numberIn(dmq.storage[0]!.pid, 'io', 'rchar')
    const [from, before] = [performance.now(), readBytes()]
    const count = await drain(queue)
    rows.push({
      name,
      rate: (1_000 * count) / (performance.now() - from),
      read: (readBytes() - before) / count,
    })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
console.log(
  table(
    ['', 'jobs/s', 'ratio', 'kB read for a job'],
    rows.map(({ name, rate, read }) => [
      name,
      ...[rate, rate / rows[0]!.rate, read / 1_000].map(figure => cellOf([figure])),
    ]),
  ),
)
