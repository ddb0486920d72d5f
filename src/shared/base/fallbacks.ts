// Two fast paths use parts of Node that it does not promise. On a Node without them all still works, but slower, and the log says so.

export type FastPath = 'reads into own buffers' | 'decompression in chunks'

const lost = new Set<FastPath>()
let listener: ((path: FastPath) => void) | undefined

export function fellBack(path: FastPath): void {
  if (lost.has(path)) return
  lost.add(path)
  listener?.(path)
}

/** `tell` hears once of each fast path that this process has to do without. It replaces the listener before it. */
export function onFallback(tell: (path: FastPath) => void): void {
  listener = tell
  for (const path of lost) tell(path)
}
