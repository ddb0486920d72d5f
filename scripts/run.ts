import { spawnSync } from 'node:child_process'
import { dirname, join } from 'node:path'

const root = dirname(import.meta.dirname)

/** Node starts their scripts itself: on Windows, those in `node_modules/.bin` need a shell. */
export const PROGRAMS = {
  node: [],
  tsc: [join(root, 'node_modules', 'typescript', 'bin', 'tsc')],
  biome: [join(root, 'node_modules', '@biomejs', 'biome', 'bin', 'biome')],
} as const
type Program = keyof typeof PROGRAMS

/** Runs a program in the project's folder. Returns its exit status. */
export function run(program: Program, args: readonly string[]): number {
  const result = spawnSync(process.execPath, [...PROGRAMS[program], ...args], { cwd: root, stdio: 'inherit' })
  if (result.error !== undefined) throw result.error
  return result.status ?? 1
}

/** Runs one after the other and exits with the first failure. */
export function runAll(steps: readonly (readonly [Program, ...string[]])[]): never {
  for (const [program, ...args] of steps) {
    const status = run(program, args)
    if (status !== 0) process.exit(status)
  }
  process.exit(0)
}
