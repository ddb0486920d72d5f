/** Faults on the way: probabilities from 0 to 1, and times as a range from least to most. */
export type Faults = {
  readonly drop: number
  /** A message is dropped, and its sender hears of it. */
  readonly dropReported: number
  readonly duplicate: number
  /** An old message arrives once more when another is sent. */
  readonly replay: number
  readonly delayMs: readonly [number, number]
  readonly persistMs: readonly [number, number]
  /** The driver does not take the output of an input at once, but later, together with the output of other inputs. */
  readonly batch: number
  /** Duration of each step of a snapshot: writing it, storing a part, making it durable, installing it. */
  readonly snapshotMs: readonly [number, number]
  /** The other nodes are told that a crashed process is gone. */
  readonly lossReported: number
}

export const NO_FAULTS: Faults = {
  drop: 0,
  dropReported: 0,
  duplicate: 0,
  replay: 0,
  delayMs: [1, 3],
  persistMs: [0, 2],
  batch: 0,
  snapshotMs: [0, 2],
  lossReported: 0,
}
