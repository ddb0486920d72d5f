import type { Feature } from '../features.ts'

/** A bug put in on purpose: one that real systems had. */
export type Mutation = {
  readonly id: string
  readonly bugClass: string
  readonly edits: readonly Edit[]
  /** The bug shows only in clusters of this size, or far more often there. */
  readonly nodes?: number
  /** Set for a bug of the whole system: it is looked for in runs with this many storage nodes. */
  readonly brokers?: number
  /** Set if the bug shows only to clients that work in groups. */
  readonly clients?: boolean
  /** Set for a bug that only this feature shows. */
  readonly scenario?: Feature | 'joins'
  /** Further features that its seeds may draw. */
  readonly draws?: readonly Feature[]
  /** Set for a bug that the simulator misses within its seeds: the file of tests that finds it, and is run in its place. */
  readonly foundBy?: string
}

export type Edit = {
  readonly file: string
  /** Occurs exactly once in the file. */
  readonly find: string
  readonly replace: string
}

export function mutation(
  id: string,
  bugClass: string,
  file: string,
  find: string,
  replace: string,
): Mutation {
  return { id, bugClass, edits: [{ file, find, replace }] }
}

export function foundByTest(file: string, planted: Mutation): Mutation {
  return { ...planted, foundBy: file }
}
