import { type Decision, type PartResults, partResultsOf, type Rejection, reject } from './decision.ts'

/** A request that its sender may repeat: the key it chose, and a fingerprint of what it asked for. */
export type Idempotency = { readonly key: string; readonly request: string }

/** Result of the first request with a key. */
export type FirstResult = PartResults & {
  readonly key: string
  readonly request: string
  readonly version: number
  readonly time: number
  readonly rejection?: Rejection
}

/** Longest time that a result is kept, in the time of the commands. It may be dropped earlier for want of space. */
const KEPT_MS = 24 * 3_600_000
/** A result younger than this is never dropped: its sender may still be trying. */
const YOUNG_MS = 10 * 60_000
const KEYS_MAX = 100_000

/**
 * The results of keyed requests. They are part of the state and of its snapshots, so that a repeat gets the first
 * result from whichever node is the controller by then. They are not part of the image: neither its version nor its
 * state hash covers them.
 *
 * Keyed requests are refused (503) when the table is full and all keys are young. Requests without a key go on.
 */
export class IdempotencyKeys {
  /** Oldest first. */
  readonly #results = new Map<string, FirstResult>()
  readonly #max: number

  constructor(max = KEYS_MAX) {
    this.#max = max
  }

  /** Returns the result of the first request with this key. Null: it is not known at `time`, or no longer. */
  find(key: string, time: number): FirstResult | null {
    const found = this.#results.get(key)
    return found === undefined || time - found.time > KEPT_MS ? null : found
  }

  /** Drops old results. Returns why there is no space for another result; null if there is. */
  makeSpace(time: number): Rejection | null {
    for (const [key, result] of this.#results) {
      const age = time - result.time
      if (age <= KEPT_MS && (this.#results.size < this.#max || age <= YOUNG_MS)) break
      this.#results.delete(key)
    }
    if (this.#results.size < this.#max) return null
    return reject(
      'OVERLOADED',
      `${this.#max} idempotency keys of the last ${YOUNG_MS / 60_000} minutes are kept, and there is room for no more; ` +
        'try again later, or without a key',
    )
  }

  add(result: FirstResult): void {
    this.#results.delete(result.key)
    this.#results.set(result.key, result)
  }

  capture(): FirstResult[] {
    return [...this.#results.values()]
  }
}

/** Returns the first result again, or a rejection if the key came with another request. */
export function replay(first: FirstResult, { key, request }: Idempotency): Decision & { replayed?: number } {
  if (first.request !== request) {
    const text = `Idempotency-Key ${JSON.stringify(keyAsGiven(key))} came before with another request; use a new key for a new request`
    return reject('IDEMPOTENCY_KEY_REUSED', text)
  }
  const { version, rejection } = first
  if (rejection !== undefined) return { ...rejection, replayed: version }
  return { changes: [], replayed: version, ...partResultsOf(first) }
}

/** Returns the key under which the results of one user are kept. No client can send a key with a line feed in it. */
export function ownedKey(owner: string, key: string): string {
  return `${owner}\n${key}`
}

export function keyAsGiven(key: string): string {
  return key.slice(key.indexOf('\n') + 1)
}
