import { getHeapStatistics } from 'node:v8'
import type { Clock } from '../../shared/io/clock.ts'
import { cFunction } from '../../shared/io/libc.ts'
import { GROWTH_PERCENT, letHeapGrow } from '../heap-flags.ts'

const LOOK_MS = 200
/** Below this share of its limit a node keeps its garbage and what it has freed, since that is faster. */
const NEAR_SHARE = 0.9
/** V8 counts new buffers as growth of the heap. With less space than this, a node that moves large records collects without a pause. */
const GARBAGE_BYTES = 64 * 1024 * 1024
const PERCENT_STEP = 20

/** A node that is far from its limit may fill a third of the way there with garbage. */
export function growthPercentOf(limitBytes: number, residentBytes: number, heapBytes: number): number {
  const space = NEAR_SHARE * limitBytes - residentBytes
  if (space <= 0) return GROWTH_PERCENT.nearLimit
  const percent = (100 * Math.min(GARBAGE_BYTES, space / 3)) / heapBytes
  return Math.max(GROWTH_PERCENT.usual, percent - (percent % PERCENT_STEP))
}

type Trim = { async(pad: number, done: () => void): void }

/**
 * The budgets bound what a node holds. This bounds the rest: near its limit, it collects garbage sooner and gives freed memory back. By
 * itself glibc returns only the end of its heap, so one buffer that lives on keeps all below it. musl has no such call, and needs none.
 */
export function saveMemoryNearLimit(clock: Pick<Clock, 'timer'>, limitBytes: number): void {
  const trim = cFunction('int malloc_trim(size_t)') as Trim | null
  let percent = GROWTH_PERCENT.usual
  function look(): void {
    const before = percent
    percent = growthPercentOf(limitBytes, process.memoryUsage.rss(), getHeapStatistics().used_heap_size)
    if (percent !== before) letHeapGrow(percent)
    if (percent === GROWTH_PERCENT.nearLimit && trim !== null) trim.async(0, lookLater)
    else lookLater()
  }
  function lookLater(): void {
    clock.timer(LOOK_MS, look)
  }
  lookLater()
}
