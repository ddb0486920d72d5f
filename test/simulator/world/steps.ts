import { EventEmitter } from 'node:events'
import { Violation } from '../invariants/violation.ts'

/** The loop of the real process gets a turn after this many steps, so that signals and messages come through. */
export const STEPS_PER_TURN = 20_000
/** Twice the steps of the longest sound run, which has six features: a run that takes them goes round in circles. */
export const STEPS_MAX = 6_000_000

/** Emits `turn` whenever a timeline of this process has taken {@link STEPS_PER_TURN} further steps. */
export const turns = new EventEmitter<{ turn: [] }>()

/** Counts the steps of one timeline. Their limit ends an endless run at the same step on every machine. */
export class Steps {
  count = 0

  add(): void {
    this.count += 1
    if (this.count > STEPS_MAX) throw new Violation('I19', `${STEPS_MAX} steps, and no end`)
  }

  get isTurnDue(): boolean {
    return this.count % STEPS_PER_TURN === 0
  }

  yieldTurn(): Promise<void> {
    turns.emit('turn')
    return new Promise(resolve => setImmediate(resolve))
  }
}
