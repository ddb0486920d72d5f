// How fast is a write committed, beside etcd? npm run bench -- commit [--seconds N] [--rounds N] [--clients 1,16,64,256]
//
// Three nodes each on this machine, sync on, one load generator for both, in turns. DMQ: PATCH of a topic's config at the
// controller. etcd: put of a key of like size at its leader, over its JSON gateway (the HTTP that etcd itself offers).
import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import type { Result, Task } from './lib/generator.ts'
import { cpuSeconds, machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { releaseOf } from './lib/releases.ts'
import { createTopics, type Group, startDmq, startEtcd } from './lib/servers.ts'
import { median } from './lib/stats.ts'

const values = benchOptions('commit', 'How fast is a write committed, beside etcd?', {
  seconds: [4, 'of each measurement'],
  rounds: [3, 'measurements of each; the median counts'],
  clients: [[1, 16, 64, 256], 'that write at the same time'],
  only: ['', 'dmq: without etcd'],
  beside: ['', 'more peers, with commas between them: commits of DMQ, or folders with one'],
})
const folder = join('.dmq', `bench-${process.pid}`)
const generator = join(import.meta.dirname, 'lib', 'generator.ts')
const versions = values.beside.split(',').filter(version => version !== '')
const nameWidth = Math.max(5, ...versions.map(version => basename(version).length))
/** This tree comes first. */
const systems: { readonly name: string; readonly group: Group }[] = []

type Measured = Result & { serverCpuUs: number; generatorCpuUs: number }

async function measure(group: Group, clients: number, seconds: number): Promise<Measured> {
  const shape =
    group.name === 'DMQ'
      ? {
          method: 'PATCH',
          path: '/api/v1/metadata/topics/bench-{client}',
          body: '{"config":{"retention.ms":"{count}"}}',
        }
      : { method: 'POST', path: '/v3/kv/put', body: '{"key":"{client64}","value":"{count64}"}' }

  const { port } = await group.leader()
  const task: Task = { host: '127.0.0.1', port, clients, seconds, ...shape }
  const before = cpuOf(group)
  const { stdout } = await promisify(execFile)(process.execPath, [generator, JSON.stringify(task)])
  const used = cpuOf(group) - before
  const result = JSON.parse(stdout) as Result
  if (result.failed > 0) throw new Error(`${group.name}: ${result.failed} of ${result.done} requests failed`)

  return {
    ...result,
    serverCpuUs: (used * 1e6) / result.done,
    generatorCpuUs: (result.cpuSeconds * 1e6) / result.done,
  }
}

function cpuOf({ members }: Group): number {
  return members.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0)
}

function row(name: string, clients: number, runs: readonly Measured[]): string {
  const of = (pick: (run: Measured) => number): number => median(runs.map(pick))
  const rate = of(run => run.done / run.seconds)
  const cells = [
    Math.round(rate),
    of(run => run.p50).toFixed(2),
    of(run => run.p99).toFixed(2),
    Math.round(of(run => run.serverCpuUs)),
    Math.round(of(run => run.generatorCpuUs)),
  ]
  return [
    name.padEnd(nameWidth),
    String(clients).padStart(7),
    ...cells.map(cell => String(cell).padStart(10)),
  ].join(' ')
}

function ratiosOf(ours: readonly Measured[], theirs: readonly Measured[], peer: string): string {
  const ratio = (pick: (run: Measured) => number): string =>
    median(ours.map((run, round) => pick(run) / pick(theirs[round]!))).toFixed(2)
  return `      ratio: ${ratio(run => run.done / run.seconds)} times the writes/s of ${peer}, ${ratio(run => run.p50)} of its median latency`
}

async function startOurs(name: string, release?: string): Promise<void> {
  const { group } = await startDmq(join(folder, `dmq-${systems.length}`), { release })
  systems.push({ name, group })
  await createTopics(group, Math.max(...values.clients))
}

async function compare(clients: number): Promise<void> {
  for (const { group } of systems) await measure(group, clients, 1)
  const runs = systems.map((): Measured[] => [])
  for (let round = 0; round < values.rounds; round++)
    for (const [i, { group }] of systems.entries())
      runs[i]!.push(await measure(group, clients, values.seconds))
  for (const [i, { name }] of systems.entries()) {
    console.log(row(name, clients, runs[i]!))
    if (i > 0) console.log(ratiosOf(runs[0]!, runs[i]!, name))
  }
}

console.log(machineLine())
try {
  await startOurs('DMQ')
  for (const version of versions) await startOurs(basename(version), releaseOf(version))
  const etcd = values.only === 'dmq' ? null : await startEtcd(join(folder, 'etcd'))
  if (etcd === null) console.log('etcd is not measured: apt-get install etcd-server, and leave out --only')
  else systems.push({ name: 'etcd', group: etcd })
  console.log(`\n${' '.repeat(nameWidth)} clients   writes/s     p50 ms     p99 ms  server us    load us`)
  for (const clients of values.clients) await compare(clients)
} finally {
  for (const { group } of systems) await group.stop()
  rmSync(folder, { recursive: true, force: true })
}
