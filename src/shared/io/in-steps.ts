import type { Clock } from './clock.ts'

/** Runs work that is too long for one turn of the event loop. Between two of its steps everything else goes on. */
export async function inSteps<T>(steps: Generator<void, T>, clock: Clock): Promise<T> {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    await nextTurn(clock)
  }
}

export function nextTurn(clock: Clock): Promise<void> {
  return new Promise(resolve => clock.afterPending(resolve))
}
