import { availableParallelism, cpus } from 'node:os'
import type { Clock } from '../../shared/io/clock.ts'
import type { Log } from '../log/logger.ts'

const LOOK_MS = 60_000
const QUIET_MS = 6 * 3_600_000
const BUSY_SHARE = 0.85
/** The event loop, and the threads that write and compact. */
const CORES_OF_A_NODE = 2

/** Counters since some start, in milliseconds: the work of this event loop, and the idle time of all cores together. */
export type CpuTimes = { readonly loopBusyMs: number; readonly coresIdleMs: number }

type Parts = {
  readonly clock: Pick<Clock, 'monotonic' | 'timer'>
  readonly log: Log
  readonly times?: () => CpuTimes
  /** Those that this process may use. A container sees the idle cores of its whole machine. */
  readonly cores?: number
}

/** Says when another storage node would pay: the event loop was busy for a minute, while the machine had cores for one more. */
export function watchSaturation({
  clock,
  log,
  times = cpuTimes,
  cores = availableParallelism(),
}: Parts): void {
  if (cores < 2 * CORES_OF_A_NODE) return
  let saidAt = Number.NEGATIVE_INFINITY
  const look = (since: number, before: CpuTimes): void => {
    const now = clock.monotonic()
    const after = times()
    const busy = (after.loopBusyMs - before.loopBusyMs) / (now - since)
    const idleCores = Math.min(
      cores - CORES_OF_A_NODE,
      Math.floor((after.coresIdleMs - before.coresIdleMs) / (now - since)),
    )
    if (busy >= BUSY_SHARE && idleCores >= CORES_OF_A_NODE && now - saidAt >= QUIET_MS) {
      saidAt = now
      const busyPercent = Math.round(100 * busy)
      const text = `the event loop of this node was ${busyPercent} % busy for a minute, while ${idleCores} cores were idle. Another storage node on this machine could use them: dmq server --storage-nodes, see docs/operating/sizing.md`
      log('info', 'node.saturated', text, { busyPercent, idleCores })
    }
    clock.timer(LOOK_MS, () => look(now, after))
  }
  const start = clock.monotonic()
  const first = times()
  clock.timer(LOOK_MS, () => look(start, first))
}

function cpuTimes(): CpuTimes {
  return {
    loopBusyMs: performance.eventLoopUtilization().active,
    coresIdleMs: cpus().reduce((sum, { times }) => sum + times.idle, 0),
  }
}
