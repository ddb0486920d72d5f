import type { Clock } from '../../shared/io/clock.ts'
import type { Copy } from './copy.ts'
import type { Subject } from './outages.ts'

const ROUND_MS = 1_000
const GROUPS_MS = 10_000
const ROUND: Subject = { key: ' round', text: 'nothing is copied' }

export type Following = {
  readonly signal: AbortSignal
  /** Time from one round to the next. Left out: a second. */
  readonly roundMs?: number | undefined
  /** Called after each round in which no partition was held up at either end. */
  readonly onRound?: (withGroups: boolean) => void
}

/** Copies in rounds until the signal. It outlasts every outage of either end. */
export async function follow(copy: Copy, { signal, onRound, roundMs = ROUND_MS }: Following): Promise<void> {
  const { clock, tell } = copy.options
  for (let groupsAt = Number.NEGATIVE_INFINITY; !signal.aborted;) {
    const began = clock.monotonic()
    const withGroups = began - groupsAt >= GROUPS_MS
    await copy.outages.attempt(ROUND, async () => {
      await copy.plan(withGroups)
      await copy.run(signal, withGroups)
      copy.outages.outlastsRefusals = true
      if (withGroups) groupsAt = began
      if (!copy.partitions.some(({ isPassedOver }) => isPassedOver)) onRound?.(withGroups)
    })
    for (const stop of copy.stops) tell(stop)
    await pause(clock, began + roundMs - clock.monotonic(), signal)
  }
}

function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise(resolve => {
    const end = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = clock.timer(Math.max(0, ms), end)
    signal.addEventListener('abort', end)
  })
}
