import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Clock } from '../../shared/io/clock.ts'

const MIB = 1024 * 1024
const COLLECTED_BYTES = 8 * MIB
const LOOK_MS = { busy: 10, quiet: 200 }
/** So many quick looks follow each collection. */
const BUSY_LOOKS = 50

/**
 * Frees dead buffers while they are young. V8 collects young objects when those fill their space, in which a buffer of any size takes
 * 200 bytes. With large jobs that hardly ever happens, and their buffers go only by full collections, which cost fifty times as much.
 */
export function collectBuffersYoung(clock: Pick<Clock, 'timer'>): void {
  setFlagsFromString('--expose-gc')
  const collect: NodeJS.GCFunction = runInNewContext('gc')
  let least = 0
  let busyLooks = 0
  function look(): void {
    const bytes = getHeapStatistics().external_memory
    const isDue = bytes - least >= COLLECTED_BYTES
    if (isDue) collect({ type: 'minor' })
    least = isDue ? bytes : Math.min(least, bytes)
    busyLooks = isDue ? BUSY_LOOKS : Math.max(0, busyLooks - 1)
    clock.timer(busyLooks > 0 ? LOOK_MS.busy : LOOK_MS.quiet, look)
  }
  look()
}
