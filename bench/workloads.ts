// How does DMQ do beside BullMQ on Redis, in what teams do with a queue? npm run bench -- workloads [--only NAME,...]
//
// Each workload runs at a size and at ten times that, through each interface, on servers of its own. Systems are warmed up, and then
// measured in turns. Redis syncs each write, and has no replica. It comes from conda-forge, by micromamba.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { table } from '../src/clients/cli/table.ts'
import { root } from '../test/harness/program.ts'
import { startRedis } from '../test/harness/redis.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { built, checkoutOf } from './lib/releases.ts'
import { cellOf, type Figures } from './lib/rows.ts'
import { Cluster } from './lib/workloads/cluster.ts'
import type { System } from './lib/workloads/system.ts'
import { bullMqOnDmq, bullMqOnRedis } from './lib/workloads/through-bullmq.ts'
import { plainHttp } from './lib/workloads/through-http.ts'
import { dmqQueue } from './lib/workloads/through-library.ts'
import { WORKLOADS, type Workload } from './lib/workloads/workloads.ts'

const INTERFACES = { bullmq: bullMqOnDmq, 'dmq-queue': dmqQueue, http: plainHttp }

const values = benchOptions(
  'workloads',
  'How does DMQ do beside BullMQ on Redis, in what teams do with a queue?',
  {
    only: [Object.keys(WORKLOADS).join(), 'the workloads, with commas'],
    through: [Object.keys(INTERFACES).join(), 'the interfaces of DMQ, with commas'],
    replicas: [[1, 3], 'the storage nodes of each cluster'],
    times: [[1, 10], "multiples of each workload's size"],
    rounds: [5, 'measurements of each system'],
    beside: ['', 'a commit or a folder of DMQ to measure too'],
  },
)

function chosen<T>(flag: 'only' | 'through', all: Readonly<Record<string, T>>): [string, T][] {
  return values[flag].split(',').map(name => {
    if (Object.hasOwn(all, name)) return [name, all[name]!]
    console.error(`--${flag} has ${name}; expected some of ${Object.keys(all).join(', ')}`)
    return process.exit(2)
  })
}

/** The first system is Redis. Ratios are taken round by round. */
function print(title: string, systems: readonly System[], runs: readonly (readonly Figures[])[]): void {
  const headings = Object.keys(runs[0]![0]!)
  const rows = systems.map(({ name }, i) => {
    const ratios = runs[i]!.map((run, round) => run[headings[0]!]! / runs[0]![round]![headings[0]!]!)
    const columns = headings.map(heading => runs[i]!.map(run => run[heading]!))
    return [name, ...[...columns, ratios, [Math.min(...ratios)], [Math.max(...ratios)]].map(cellOf)]
  })
  console.log(`\n${table([title, ...headings, 'ratio to Redis', 'from', 'to'], rows)}`)
}

async function measure(workload: Workload, replicas: number, folder: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const all: { readonly system: System; readonly topics: Cluster }[] = []
  for (const [i, { suffix, checkout }] of versions.entries()) {
    const topics = stack.use(await Cluster.start(join(folder, `dmq-${i}`), replicas, checkout))
    for (const [name, systemOf] of interfaces)
      all.push({ system: await systemOf(`${name}${suffix}`, topics), topics })
  }
  const redis = await startRedis(join(folder, 'redis'))
  stack.defer(async () => void (await redis.server.end('SIGKILL')))
  all.unshift({ system: bullMqOnRedis(redis, all[0]!.topics), topics: all[0]!.topics })

  for (const { system, topics } of all) await workload.measure(system, workload.size, topics)
  for (const size of values.times.map(times => times * workload.size)) {
    const runs = all.map((): Figures[] => [])
    for (let round = 0; round < values.rounds; round++)
      for (const [i, { system, topics }] of all.entries())
        runs[i]!.push(await workload.measure(system, size, topics))
    const systems = all.map(({ system }) => system)
    print(
      `${workload.about}: ${size}, ${replicas === 1 ? 'one replica' : `${replicas} replicas`}`,
      systems,
      runs,
    )
  }
}

const [workloads, interfaces] = [chosen('only', WORKLOADS), chosen('through', INTERFACES)]
const versions = [
  { suffix: '', checkout: built(root) },
  ...(values.beside === ''
    ? []
    : [{ suffix: ` at ${values.beside}`, checkout: built(checkoutOf(values.beside)) }]),
]
console.log(machineLine())
for (const replicas of values.replicas)
  for (const [, workload] of workloads) {
    const folder = join('.dmq', `bench-workloads-${process.pid}`)
    await measure(workload, replicas, folder).finally(() => rmSync(folder, { recursive: true, force: true }))
  }
