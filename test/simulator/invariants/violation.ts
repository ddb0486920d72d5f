/** Thrown when something happened that may never happen. `invariant` is its name in docs/internals/invariants.md. */
export class Violation extends Error {
  override name = 'Violation'
  readonly invariant: string

  constructor(invariant: string, text: string) {
    super(`${invariant}: ${text}`)
    this.invariant = invariant
  }
}

export function violated(invariant: string, text: string): never {
  throw new Violation(invariant, text)
}
