import { lowerBound } from '../../shared/base/lower-bound.ts'

/** `isReached`: the log has reached the offset; else this node does not lead it any more. */
type Waiter = { readonly offset: number; readonly done: (isReached: boolean) => void }

/** Producers that wait until a log has reached an offset, in the order of the offsets. */
export class Waiters {
  #waiting: Waiter[] = []

  add(offset: number, done: Waiter['done']): void {
    const at = lowerBound(this.#waiting.length, i => this.#waiting[i]!.offset <= offset)
    this.#waiting.splice(at, 0, { offset, done })
  }

  reached(offset: number): void {
    const count = lowerBound(this.#waiting.length, i => this.#waiting[i]!.offset <= offset)
    if (count > 0) for (const { done } of this.#waiting.splice(0, count)) done(true)
  }

  giveUp(): void {
    for (const { done } of this.#waiting.splice(0)) done(false)
  }
}
