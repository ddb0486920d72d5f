import { setTimeout as pause } from 'node:timers/promises'

// On Windows a file cannot be renamed, replaced, deleted or opened for writing while a virus scanner or the indexer has it open,
// and Node tries only once. Elsewhere these errors do not pass, so nothing is repeated there.

const BUSY = ['EPERM', 'EACCES', 'EBUSY']
/** About 10 s in all, which is when a disk counts as hanging. A scan of a small file takes milliseconds. */
const PAUSES_MS = [5, 10, 20, 50, 100, 200, ...Array.from({ length: 19 }, () => 500)]

/** Returns how long to wait before the next attempt. Throws the error if there is to be none. */
function pauseAfter(error: unknown, failures: number): number {
  const isBusy = process.platform === 'win32' && BUSY.includes((error as NodeJS.ErrnoException).code ?? '')
  const ms = PAUSES_MS[failures]
  if (!isBusy || ms === undefined) throw error
  return ms
}

/** Repeats a call of the file system while another program holds it up. */
export async function retryIfBusy<T>(
  call: () => Promise<T>,
  wait: (ms: number) => unknown = pause,
): Promise<T> {
  for (let failures = 0; ; failures++) {
    try {
      return await call()
    } catch (error) {
      await wait(pauseAfter(error, failures))
    }
  }
}

/** The same for a synchronous call. The thread stands still meanwhile, as it does for a slow disk. */
export function retryIfBusySync<T>(call: () => T, wait: (ms: number) => unknown = standStill): T {
  for (let failures = 0; ; failures++) {
    try {
      return call()
    } catch (error) {
      wait(pauseAfter(error, failures))
    }
  }
}

function standStill(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
