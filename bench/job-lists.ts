// Do the counts of a queue and the first page of its jobs cost more beside many jobs? npm run bench -- job-lists [--many N] [--only STATES]
//
// Each row has a storage node of its own with two queues, whose jobs are all in one state. Requests go to the two in pairs, one at a
// time, and each queue is first in every other pair. A ratio is the median of those of the pairs, so a busy machine slows both sides alike.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { table } from '../src/clients/cli/table.ts'
import { machineLine, threadsCpuMs } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { DmqQueues } from './lib/queues/dmq.ts'
import { FILLED_PHASES, type FilledPhase, queueIn } from './lib/queues/phases.ts'
import { cellOf } from './lib/rows.ts'
import { request } from './lib/servers.ts'
import { median } from './lib/stats.ts'

const PAGE = 100
const WARM_REQUESTS = 20

const values = benchOptions('job-lists', 'Do counts and a first page cost more beside many jobs?', {
  many: [1_000_000, 'the jobs of the large queue'],
  few: [1_000, 'the jobs of the small one'],
  only: [FILLED_PHASES.join(), 'the states to measure, with commas'],
  requests: [200, 'how often each queue is asked for each figure'],
})

type Sample = { readonly ms: number; readonly cpuMs: number }
type Requests = { readonly pid: number; readonly isRight: (body: any) => boolean }

async function sampleOf(url: string, { pid, isRight }: Requests): Promise<Sample> {
  const [cpuBefore, began] = [threadsCpuMs(pid), performance.now()]
  const { status, body } = await request('GET', url)
  const sample = { ms: performance.now() - began, cpuMs: threadsCpuMs(pid) - cpuBefore }
  if (status !== 200 || !isRight(body))
    throw new Error(`${url}: ${status} ${JSON.stringify(body).slice(0, 500)}`)
  return sample
}

/** Resolves with the node's CPU time for each of two URLs, the ratio of the second to the first, and that ratio of their latencies. */
async function compare(urls: readonly string[], requests: Requests): Promise<(number | null)[]> {
  const pairs: Sample[][] = []
  for (let round = -WARM_REQUESTS; round < values.requests; round++) {
    const pair: Sample[] = []
    for (const i of round % 2 === 0 ? [0, 1] : [1, 0]) pair[i] = await sampleOf(urls[i]!, requests)
    if (round >= 0) pairs.push(pair)
  }
  const ratioOf = (name: keyof Sample): number => median(pairs.map(([few, many]) => many![name] / few![name]))
  const cpuMs = [0, 1].map(i => median(pairs.map(pair => pair[i]!.cpuMs)))
  return [...cpuMs, ratioOf('cpuMs'), ratioOf('ms')].map(value => cellOf([value]))
}

async function measure(phase: FilledPhase, folder: string): Promise<(string | number | null)[]> {
  const { many } = values
  await using dmq = await DmqQueues.start(folder, 1)
  const urls: string[] = []
  for (const count of [values.few, many]) urls.push(await queueIn(dmq, phase, count))
  const { pid } = dmq.storage[0]!
  const counts = await compare(urls, {
    pid,
    isRight: ({ phases }) => [values.few, many].includes(phases[phase]),
  })
  const pages = await compare(
    urls.map(url => `${url}/search?state=${phase}&limit=${PAGE}`),
    { pid, isRight: ({ jobs }) => jobs.length >= Math.min(PAGE, values.few, many) },
  )
  return [phase, many, ...counts, ...pages]
}

function chosen<Name extends string>(given: string, all: readonly Name[]): Name[] {
  const unknown = given.split(',').find(name => !all.includes(name as Name))
  if (unknown === undefined) return given.split(',') as Name[]
  console.error(`there is no ${unknown}; there are ${all.join(', ')}`)
  process.exit(2)
}

const phases = chosen(values.only, FILLED_PHASES)
console.log(machineLine())
const rows: (string | number | null)[][] = []
for (const phase of phases) {
  console.error(`measuring ${phase}`)
  const folder = join('.dmq', `bench-job-lists-${process.pid}`)
  rows.push(await measure(phase, folder).finally(() => rmSync(folder, { recursive: true, force: true })))
  // A row takes minutes, and must not be lost with a later one.
  console.error(rows.at(-1)!.join('  '))
}
const headings = (what: string): string[] => [`${what} CPU ms, few`, 'many', 'ratio', 'of latencies']
console.log(
  `\n${table([`beside ${values.few} jobs`, 'jobs', ...headings('counts'), ...headings('page')], rows)}`,
)
