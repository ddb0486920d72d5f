import type { Clock } from '../../shared/io/clock.ts'
import { cFunction } from '../../shared/io/libc.ts'
import { letHeapGrow } from '../heap-flags.ts'

const LOOK_MS = 200
/** Below this share of its limit a node keeps its garbage and what it has freed, since that is faster. */
const NEAR_SHARE = 0.9

type Trim = { async(pad: number, done: () => void): void }

/**
 * The budgets bound what a node holds. This bounds the rest: near its limit, it collects garbage sooner and gives freed memory back. By
 * itself glibc returns only the end of its heap, so one buffer that lives on keeps all below it. musl has no such call, and needs none.
 */
export function saveMemoryNearLimit(clock: Pick<Clock, 'timer'>, limitBytes: number): void {
  const trim = cFunction('int malloc_trim(size_t)') as Trim | null
  let wasNear = false
  function look(): void {
    const isNear = process.memoryUsage.rss() >= NEAR_SHARE * limitBytes
    if (isNear !== wasNear) letHeapGrow(isNear ? 'nearLimit' : 'usual')
    wasNear = isNear
    if (isNear && trim !== null) trim.async(0, lookLater)
    else lookLater()
  }
  function lookLater(): void {
    clock.timer(LOOK_MS, look)
  }
  lookLater()
}
