import type { NodeProcess } from '../harness/node-process.ts'

const WARN = 40

/** Returns the warnings and errors that nodes have logged, as far as they are kept: they tell why something went wrong. */
export function warningsOf(nodes: readonly NodeProcess[]): string[] {
  return nodes.flatMap(({ kind, entry, output }) => {
    const own = output.split('\n').filter(isWarning)
    return own.map(line => `${kind} ${entry.id}: ${line}`)
  })
}

function isWarning(line: string): boolean {
  try {
    return (JSON.parse(line) as { level?: number }).level! >= WARN
  } catch {
    // The first line may be incomplete, and so no JSON: only the end of the output is kept.
    return false
  }
}
