import type { Timer } from '../../../../src/shared/io/clock.ts'
import { FakeClock } from '../consensus/fake-clock.ts'

/** A clock that ends each pause of a plan at once. It calls `between` first, so that something else can happen in the pause. */
export class ReadyClock extends FakeClock {
  between = (): void => {}

  override afterPending(callback: () => void): void {
    this.between()
    queueMicrotask(callback)
  }

  override timer(_delayMs: number, callback: () => void): Timer {
    this.afterPending(callback)
    return { cancel: () => {} }
  }
}
