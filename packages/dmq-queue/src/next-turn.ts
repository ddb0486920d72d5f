import { setImmediate } from 'node:timers'

let turn: Promise<void> | null = null

/** Resolves in the next turn of the event loop. All who wait for that share one timer, and so go on together. */
export function nextTurn(): Promise<void> {
  turn ??= new Promise(resolve =>
    setImmediate(() => {
      turn = null
      resolve()
    }),
  )
  return turn
}
