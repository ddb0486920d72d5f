import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'

/** Tells one process from every other, on this boot of this machine; a pid alone may be used again. */
export type ProcessName = {
  readonly pid: number
  readonly bootId: string
  readonly startedAt: string
  /** Host name, for people: each container has its own. Earlier releases did not write it. */
  readonly host?: string
}

/** Linux tells when a process started; elsewhere a live pid must be enough. */
export function nameOfProcess(pid: number): ProcessName {
  const bootId = readOr('/proc/sys/kernel/random/boot_id', 'unknown').trim()
  const startedAt = statOf(pid)[19] ?? 'unknown'
  return { pid, bootId, startedAt, host: hostname() }
}

export function isRunning(name: ProcessName): boolean {
  try {
    process.kill(name.pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
  // A process that has ended keeps its pid until its parent takes note, which the first process of a container may never do.
  if (statOf(name.pid)[0] === 'Z') return false
  const now = nameOfProcess(name.pid)
  return now.bootId === name.bootId && now.startedAt === name.startedAt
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
