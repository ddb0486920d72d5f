import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { availableParallelism, cpus, totalmem } from 'node:os'
import { syncedWriteMs } from './limits.ts'

/** Describes the machine, its disk, the Node version and the commit. A figure without them means nothing. */
export function machineLine(): string {
  const commit = execFileSync('git', ['rev-parse', '--short', 'HEAD']).toString().trim()
  const dirty =
    execFileSync('git', ['status', '--porcelain', '-uno']).toString() === '' ? '' : ' (with changes)'
  const memory = Math.round(totalmem() / 2 ** 30)
  mkdirSync('.dmq', { recursive: true })
  const syncMs = syncedWriteMs('.dmq').toFixed(2)
  return `${cpus()[0]?.model}, ${availableParallelism()} cores, ${memory} GiB, ${syncMs} ms for a synced write; Node ${process.versions.node}; commit ${commit}${dirty}`
}

/** CPU seconds a process has used so far, user and system (Linux). */
export function cpuSeconds(pid: number): number {
  return ticksIn(readFileSync(`/proc/${pid}/stat`, 'utf8')) / 100
}

/** Returns the CPU milliseconds of the threads that a process has now. Unlike {@link cpuSeconds} it can time one request (Linux). */
export function threadsCpuMs(pid: number): number {
  const nanosecondsOf = (thread: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10)
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanosecondsOf(thread), 0) / 1e6
}

/** Hundredths of a second, from the `stat` file of a process or a thread. */
export function ticksIn(stat: string): number {
  const fields = stat.split(') ')[1]!.split(' ')
  return Number(fields[11]) + Number(fields[12])
}
