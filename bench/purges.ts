// Does a purge cost what it drops, and does a large one hold up other queues? npm run bench -- purges [--many N]
//
// One storage node has all queues, which are fair. The purges of one key go to a small and a large queue in pairs, and each
// is first in every other pair. While the large queue is purged, another one gets one job after the other.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { changeAll } from 'dmq-wire/rest/client/change-all'
import { table } from '../src/clients/cli/table.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type DmqQueue, DmqQueues } from './lib/queues/dmq.ts'
import { inBulks } from './lib/queues/own-rows.ts'
import { cellOf } from './lib/rows.ts'
import { request } from './lib/servers.ts'
import { median, percentile } from './lib/stats.ts'

const KEYS = 1_000
const QUIET_MS = 5_000

const values = benchOptions('purges', 'Does a purge cost what it drops, and does it hold up other queues?', {
  many: [1_000_000, 'the other jobs of the large queue'],
  few: [10_000, 'those of the small one'],
  jobs: [1_000, 'the jobs of the key that is purged'],
  rounds: [9, 'how often that key is sent and purged in each queue'],
})

async function filled(dmq: DmqQueues, count: number): Promise<DmqQueue> {
  const own = await dmq.newQueue('fair', { fair: true })
  let sent = 0
  await inBulks(count, all =>
    own.queue.sendMany(all.map(value => ({ value, key: `customer-${sent++ % KEYS}` }))),
  )
  return own
}

async function keyPurgeMs({ queue }: DmqQueue): Promise<number> {
  await inBulks(values.jobs, all => queue.sendMany(all.map(value => ({ value, key: 'leaves' }))))
  const began = performance.now()
  const dropped = await queue.purge({ key: 'leaves' })
  if (dropped !== values.jobs) throw new Error(`the purge has dropped ${dropped} of ${values.jobs} jobs`)
  return performance.now() - began
}

/** Resolves with the time from the send of each job to its handler, for as long as `during` takes. */
async function latenciesOf(probe: DmqQueue, during: Promise<unknown>): Promise<number[]> {
  let isOver = false
  let begin = (): void => {}
  const latencies: number[] = []
  const stop = await probe.work(1, async () => begin())
  for (void during.finally(() => (isOver = true)); !isOver;) {
    const began = performance.now()
    await Promise.all([
      new Promise<void>(resolve => (begin = resolve)),
      inBulks(1, ([value]) => probe.send(value!)),
    ])
    latencies.push(performance.now() - began)
  }
  await stop()
  return latencies
}

async function purgeWhole(dmq: DmqQueues, { queue }: DmqQueue): Promise<string> {
  const url = `${dmq.storage[0]!.url}/api/v1/storage/queues/${queue.name}/change-jobs`
  const times = [performance.now()]
  const { changed } = await changeAll(
    async body => (await request('POST', url, body)).body,
    { action: 'purge', state: 'unfinished' },
    () => times.push(performance.now()),
  )
  times.push(performance.now())
  if (changed !== values.many) throw new Error(`the purge has dropped ${changed} of ${values.many} jobs`)
  const longest = Math.max(...times.slice(1).map((time, i) => time - times[i]!))
  const seconds = (ms: number): string => (ms / 1_000).toFixed(1)
  return `${changed} jobs are purged in ${seconds(times.at(-1)! - times[0]!)} s, with progress every ${seconds(longest)} s at least`
}

const folder = join('.dmq', `bench-purges-${process.pid}`)
console.log(machineLine())
try {
  await using dmq = await DmqQueues.start(folder, 1)
  const queues = [await filled(dmq, values.few), await filled(dmq, values.many)]
  const pairs: number[][] = []
  // The first round warms up.
  for (let round = -1; round < values.rounds; round++) {
    const pair: number[] = []
    for (const i of round % 2 === 0 ? [0, 1] : [1, 0]) pair[i] = await keyPurgeMs(queues[i]!)
    if (round >= 0) pairs.push(pair)
  }
  const ofKey = [0, 1].map(i => median(pairs.map(pair => pair[i]!)))
  const row = [...ofKey, median(pairs.map(([few, many]) => many! / few!))].map(value => cellOf([value]))
  console.log(
    `\n${table(['', `ms beside ${values.few}`, `beside ${values.many}`, 'ratio'], [[`a key of ${values.jobs} jobs`, ...row]])}`,
  )

  const probe = await dmq.newQueue('probe')
  const quiet = await latenciesOf(probe, pause(QUIET_MS))
  const purging = purgeWhole(dmq, queues[1]!)
  const beside = await latenciesOf(probe, purging)
  const rowOf = (name: string, all: number[]): (string | number | null)[] => [
    name,
    ...[0.5, 0.99, 1].map(share => cellOf([percentile(all, share)])),
  ]
  console.log(`\n${await purging}\n`)
  console.log(
    table(
      ["another queue's jobs, ms", 'median', '99 %', 'longest'],
      [rowOf('at rest', quiet), rowOf('during the purge', beside)],
    ),
  )
} finally {
  rmSync(folder, { recursive: true, force: true })
}
