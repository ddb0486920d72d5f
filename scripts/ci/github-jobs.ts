import type { Part } from './parts.ts'

const USUAL_RUNNER = 'ubuntu-24.04'

/** Returns each part with the label of its runner. `warn` hears of those that have none. */
export function githubJobs(
  parts: readonly Part[],
  variables: NodeJS.ProcessEnv,
  warn: (note: string) => void,
): { readonly part: string; readonly runner: string }[] {
  return parts.flatMap(({ name, runner }) => {
    const label = runner === undefined ? USUAL_RUNNER : variables[runner.variable]
    if (label) return { part: name, runner: label }
    warn(
      `${name} does not run: it needs a runner with ${runner!.needs}. Put its label into the variable ${runner!.variable}`,
    )
    return []
  })
}
