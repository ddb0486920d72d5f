import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'

/** Tells one process from every other, on this boot of this machine; a pid alone may be used again. */
export type ProcessName = {
  readonly pid: number
  readonly bootId: string
  readonly startedAt: string
  /** Host name, for people: each container has its own. Release 0.1 did not write it. */
  readonly host?: string
}

const UNKNOWN = 'unknown'

/** Only Linux tells the boot, and when a process started. With `hidepid` it tells that only of a user's own processes. */
export function nameOfProcess(pid: number): ProcessName {
  const bootId = readOr('/proc/sys/kernel/random/boot_id', UNKNOWN).trim()
  const startedAt = statOf(pid)[19] ?? UNKNOWN
  return { pid, bootId, startedAt, host: hostname() }
}

/** False only if the process has certainly ended. Where the system tells nothing else, any process with its pid counts. */
export function isRunning(name: ProcessName): boolean {
  const now = nameOfProcess(name.pid)
  if (differ(now.bootId, name.bootId) || differ(now.startedAt, name.startedAt)) return false
  // A process that has ended keeps its pid until its parent takes note, which the first process of a container may never do.
  if (statOf(name.pid)[0] === 'Z') return false
  try {
    return process.kill(name.pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** True only if the system tells that this very process runs, and not another with its pid. */
export function isCertainlyRunning(name: ProcessName): boolean {
  const now = nameOfProcess(name.pid)
  return ![name.bootId, name.startedAt, now.bootId, now.startedAt].includes(UNKNOWN) && isRunning(name)
}

function differ(one: string, other: string): boolean {
  return one !== UNKNOWN && other !== UNKNOWN && one !== other
}

/** Returns the fields behind the name of the program. */
function statOf(pid: number): string[] {
  const stat = readOr(`/proc/${pid}/stat`, '')
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')
}

function readOr(path: string, otherwise: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return otherwise
  }
}
