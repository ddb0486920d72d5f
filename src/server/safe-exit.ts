const LOOK_MS = 20
const LOOKS_MAX = 25
/** A process that uses less processor time than this during one look has no thread at work. */
const IDLE_MICROS = 500

/**
 * Keeps `process.exit()` and uncaught errors from hanging for ever (https://github.com/nodejs/node/issues/64274). Node then waits for V8's
 * compiler threads, and one of those may be waiting for the main thread to collect garbage. So they finish first.
 */
export function makeExitSafe(): void {
  process.on('exit', untilThreadsAreIdle)
  // A process that has run out of work stops these threads in order.
  process.on('beforeExit', () => process.off('exit', untilThreadsAreIdle))
}

function untilThreadsAreIdle(): void {
  const neverChanged = new Int32Array(new SharedArrayBuffer(4))
  for (let look = 0; look < LOOKS_MAX; look++) {
    const before = process.cpuUsage()
    // No JavaScript runs during this wait, and V8 still collects garbage for other threads.
    Atomics.wait(neverChanged, 0, 0, LOOK_MS)
    const { user, system } = process.cpuUsage(before)
    if (user + system < IDLE_MICROS) return
  }
}
