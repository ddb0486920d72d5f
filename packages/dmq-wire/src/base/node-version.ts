const MAJOR_MIN = 26

/** npm only warns of `engines`, and an older Node would fail much later, at the first function that it lacks. */
export function requireNode(library: string, versions: Readonly<Record<string, string | undefined>>): void {
  // These two name the version of Node that they imitate, and have the language of a later one.
  if ('bun' in versions || 'deno' in versions || Number.parseInt(versions.node!, 10) >= MAJOR_MIN) return
  throw new Error(`${library} needs Node ${MAJOR_MIN} or later; this is Node ${versions.node}`)
}
