// Do the counts of a queue and the first page of its jobs cost more beside many jobs? npm run bench -- job-lists [--many N] [--only STATES]
//
// Each row has a storage node of its own with two queues, whose jobs are all in one state. Requests go to the two in turns, one at a
// time, and the medians of their times are compared.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { table } from '../src/clients/cli/table.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { DmqQueues } from './lib/queues/dmq.ts'
import { FILLED_PHASES, type FilledPhase, queueIn } from './lib/queues/phases.ts'
import { cellOf } from './lib/rows.ts'
import { request } from './lib/servers.ts'
import { median } from './lib/stats.ts'

const KINDS = ['plain', 'tracked'] as const
const PAGE = 100
const WARM_REQUESTS = 20
/** A plain job waits for its retry in its partition, which takes 100,000 unfinished ones. */
const PLAIN_RETRYING_MAX = 90_000

const values = benchOptions('job-lists', 'Do counts and a first page cost more beside many jobs?', {
  many: [1_000_000, 'the jobs of the large queue'],
  few: [1_000, 'the jobs of the small one'],
  only: [FILLED_PHASES.join(), 'the states to measure, with commas'],
  kinds: [KINDS.join(), 'the kinds of jobs, with commas'],
  requests: [200, 'how often each queue is asked for each figure'],
})

/** Returns the median milliseconds at each URL, and the ratio of the second to the first. `isRight` checks each response. */
async function compare(urls: readonly string[], isRight: (body: any) => boolean): Promise<(number | null)[]> {
  const times = urls.map((): number[] => [])
  for (let round = -WARM_REQUESTS; round < values.requests; round++)
    for (const [i, url] of urls.entries()) {
      const began = performance.now()
      const { status, body } = await request('GET', url)
      if (round >= 0) times[i]!.push(performance.now() - began)
      if (status !== 200 || !isRight(body))
        throw new Error(`${url}: ${status} ${JSON.stringify(body).slice(0, 500)}`)
    }
  const [few, many] = times.map(median) as [number, number]
  return [few, many, many / few].map(value => cellOf([value]))
}

async function measure(
  kind: string,
  phase: FilledPhase,
  folder: string,
): Promise<(string | number | null)[]> {
  const many =
    kind === 'plain' && phase === 'retrying' ? Math.min(values.many, PLAIN_RETRYING_MAX) : values.many
  await using dmq = await DmqQueues.start(folder, 1)
  const urls: string[] = []
  for (const count of [values.few, many]) urls.push(await queueIn(dmq, phase, kind === 'tracked', count))
  const counts = await compare(urls, ({ phases }) => [values.few, many].includes(phases[phase]))
  const pages = await compare(
    urls.map(url => `${url}/search?state=${phase}&limit=${PAGE}`),
    ({ jobs }) => jobs.length >= Math.min(PAGE, values.few, many),
  )
  return [`${kind}, ${phase}`, many, ...counts, ...pages]
}

function chosen<Name extends string>(given: string, all: readonly Name[]): Name[] {
  const unknown = given.split(',').find(name => !all.includes(name as Name))
  if (unknown === undefined) return given.split(',') as Name[]
  console.error(`there is no ${unknown}; there are ${all.join(', ')}`)
  process.exit(2)
}

const [kinds, phases] = [chosen(values.kinds, KINDS), chosen(values.only, FILLED_PHASES)]
console.log(machineLine())
const rows: (string | number | null)[][] = []
for (const kind of kinds)
  for (const phase of phases) {
    console.error(`measuring ${kind}, ${phase}`)
    const folder = join('.dmq', `bench-job-lists-${process.pid}`)
    rows.push(
      await measure(kind, phase, folder).finally(() => rmSync(folder, { recursive: true, force: true })),
    )
  }
const headings = (what: string): string[] => [`${what} ms, few`, 'many', 'ratio']
console.log(
  `\n${table([`beside ${values.few} jobs`, 'jobs', ...headings('counts'), ...headings('page')], rows)}`,
)
