export type Backoff = { readonly first: number; readonly max: number }

/** Returns the pause, in milliseconds, after this many earlier pauses. Each is twice as long as the one before. */
export function backoffMs({ first, max }: Backoff, pauses: number): number {
  return Math.min(max, first * 2 ** pauses)
}
