// How long does the first start of an application take, and what do its idle queues cost? npm run bench -- first-start [--beside COMMIT]
//
// Each measurement has a new cluster. Each process of the application makes a Queue and a Worker of BullMQ for every queue, and adds a job to it.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { numberIn } from '../test/harness/proc.ts'
import { root } from '../test/harness/program.ts'
import type { Listening } from '../test/harness/server-process.ts'
import { cpuSeconds, machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import type { Application, Report } from './lib/queues/application.ts'
import { AS_TODAY, built, checkoutOf, releaseOf } from './lib/releases.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { LAST_SIGNAL, startDmq } from './lib/servers.ts'

/** A start that takes so many timeouts is given up, and counts with that time. */
const TIMEOUTS_MAX = 3
/** Before idle nodes are watched, they flush what the start has written, and end the waits of workers that have gone. */
const SETTLE_MS = 10_000
/** The default of the backend. */
const TIMEOUT_SECONDS = 30
const ROWS = ['replicas', 'many']

const values = benchOptions('first-start', 'How long does the first start of an application take?', {
  only: [ROWS.join(), 'the rows to measure, with commas'],
  brokers: [[1, 3], 'the sizes of the cluster'],
  queues: [1_000, 'the queues of the row "many", which has one process'],
  seconds: [10, 'how long the idle nodes of that row are watched; 0: not at all'],
  timeout: [
    TIMEOUT_SECONDS,
    'the seconds after which the backend refuses a job; with more, the nodes are patient too',
  ],
  rounds: [1, 'how often each row is measured'],
  beside: ['', 'commits or folders of DMQ to compare with, with commas; from 0.7 on'],
})

type Row = { readonly processes: number; readonly queues: number; readonly idleSeconds: number }
type Nodes = { readonly metadata: readonly Listening[]; readonly storage: readonly Listening[] }

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)
const cpuOf = (processes: readonly { readonly pid?: number | undefined }[]): number =>
  sum(processes.map(({ pid }) => cpuSeconds(pid!)))
const mibOf = (nodes: readonly Listening[]): number =>
  Math.max(...nodes.map(({ pid }) => numberIn(pid!, 'status', 'VmRSS') / 1024))

/** Resolves with the value of a metric at each node, summed over its labels. */
function metricAt(nodes: readonly Listening[], name: string): Promise<number[]> {
  return Promise.all(
    nodes.map(async ({ url }) => {
      const text = await (await fetch(`${url}/metrics`)).text()
      return sum(
        Array.from(text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)`, 'gm')), hit => Number(hit[1])),
      )
    }),
  )
}

async function countsOf({ metadata, storage }: Nodes): Promise<Figures> {
  return {
    'CPU s': cpuOf([...metadata, ...storage]),
    'Raft entries': Math.max(...(await metricAt(metadata, 'dmq_raft_commit_index'))),
    'Raft syncs': Math.max(...(await metricAt(metadata, 'dmq_raft_log_write_latency_seconds_count'))),
    'journal syncs': sum(await metricAt(storage, 'dmq_records_sync_duration_seconds_count')),
  }
}

/** Resolves when all adds have ended, and a job has run in each queue unless one was refused. */
async function start(processes: readonly ChildProcess[], queues: number): Promise<Figures> {
  const ran = new Set<string>()
  const refused: string[] = []
  const done = Promise.withResolvers<void>()
  let adding = processes.length
  const began = performance.now()
  for (const child of processes) {
    child.on('message', (report: Exclude<Report, 'loaded'>) => {
      if ('ran' in report) ran.add(report.ran)
      else {
        refused.push(...report.refused)
        adding -= 1
      }
      if (adding === 0 && (ran.size === queues || refused.length > 0)) done.resolve()
    })
    child.send('begin')
  }
  await Promise.race([done.promise, pause(TIMEOUTS_MAX * 1_000 * values.timeout, null, { ref: false })])
  if (refused.length > 0) console.log(`! a job was refused: ${refused[0]}`)
  const seconds = (performance.now() - began) / 1_000
  return { seconds, 'queues that ran': ran.size, refused: refused.length, 'client CPU s': cpuOf(processes) }
}

async function idlePercent({ metadata, storage }: Nodes, seconds: number): Promise<number> {
  await pause(SETTLE_MS)
  const before = cpuOf([...metadata, ...storage])
  await pause(1_000 * seconds)
  return (100 * (cpuOf([...metadata, ...storage]) - before)) / seconds
}

async function measure(checkout: string, brokers: number, row: Row, folder: string): Promise<Figures> {
  const { group, storage } = await startDmq(folder, {
    storage: brokers,
    release: releaseOf(checkout),
    isPatient: values.timeout > TIMEOUT_SECONDS,
  })
  const nodes = { metadata: group.members, storage }
  const application: Application = {
    backend: join(checkout, 'packages/dmq-bullmq/dist/index.js'),
    urls: storage.map(({ url }) => url),
    queues: row.queues,
    timeoutMs: 1_000 * values.timeout,
    newQueues: AS_TODAY,
  }
  const processes = Array.from({ length: row.processes }, () =>
    fork(join(import.meta.dirname, 'lib/queues/application.ts'), [JSON.stringify(application)]),
  )
  try {
    await Promise.all(processes.map(child => once(child, 'message')))
    const before = await countsOf(nodes)
    const started = await start(processes, row.queues)
    const counts = Object.entries(await countsOf(nodes)).map(([name, count]) => [name, count - before[name]!])
    const figures = { ...started, ...Object.fromEntries(counts) }
    if (row.idleSeconds === 0) return figures

    const waiting = await idlePercent(nodes, row.idleSeconds)
    const memory = { 'broker MiB': mibOf(storage), 'metadata MiB': mibOf(nodes.metadata) }
    for (const child of processes) child.kill()
    const alone = await idlePercent(nodes, row.idleSeconds)
    return { ...figures, ...memory, 'idle CPU %': waiting, 'without workers': alone }
  } finally {
    for (const child of processes) child.kill()
    await Promise.all([group.stop(), ...storage.map(node => node.end(LAST_SIGNAL))])
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  }
}

const unknown = values.only.split(',').find(name => !ROWS.includes(name))
if (unknown !== undefined) {
  console.error(`there is no row ${unknown}; there are ${ROWS.join(', ')}`)
  process.exit(2)
}
console.log(machineLine())
const others = values.beside.split(',').filter(Boolean)
const targets = [
  { name: 'DMQ', checkout: built(root) },
  ...others.map(name => ({ name, checkout: built(checkoutOf(name)) })),
]
// Nodes run as they are published.
process.env.DMQ_COMPILED = '1'
for (const name of values.only.split(','))
  for (const brokers of values.brokers) {
    const row: Row =
      name === 'replicas'
        ? { processes: 5, queues: 40, idleSeconds: 0 }
        : { processes: 1, queues: values.queues, idleSeconds: values.seconds }
    const runs = targets.map((): Figures[] => [])
    for (let round = 0; round < values.rounds; round++)
      for (const [i, { checkout }] of targets.entries())
        runs[i]!.push(
          await measure(checkout, brokers, row, resolve('.dmq', `bench-first-start-${process.pid}`)),
        )
    printRuns(`${row.processes} × ${row.queues} queues, brokers: ${brokers}`, targets, runs)
  }
