import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { root } from '../harness/program.ts'
import { MUTATIONS } from './mutations/all.ts'
import type { Edit, Mutation } from './mutations/mutation.ts'
import { runTestFile } from './mutations/named-test.ts'
import { HELP, type Options, readOptions } from './mutations/options.ts'
import {
  hasEscaped,
  jsonOf,
  lineOf,
  type Outcome,
  summaryOf,
  tablesOf,
  type Verdict,
} from './mutations/outcome.ts'
import { bySeeds, type FailedSeed, FIRST_SEED, SEEDS_MAX } from './mutations/seeds.ts'
import type { RunResult } from './run.ts'

/**
 * npm run mutate [-- PART_OF_A_NAME ...]: plants each bug in a copy of the code, one at a time, and runs the simulator on it
 * until it is caught, or else the test that it names. Fails if one escapes, seems caught by what fails anyway, or cannot be planted because the code has changed.
 * --help tells the rest.
 */
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024
const COPIED = [
  'src',
  'packages',
  'test/simulator',
  'test/laws',
  'test/harness',
  'package.json',
  'tsconfig.json',
]
const COPIED_FOR_TESTS = [...COPIED, 'test', 'scripts', 'bin']
/** The files of tests that have passed without a bug. Several bugs may name one. */
const passing = new Set<string>()
/** What single seeds have shown without a bug, by their arguments. Most bugs are caught by one of the first few. */
const withoutBug = new Map<string, FailedSeed | null>()

const options = readOptions(process.argv.slice(2), MUTATIONS)
if ('wrong' in options) {
  process.stderr.write(`mutate: ${options.wrong}\n`)
  process.exitCode = 2
} else if (options.help) process.stdout.write(HELP)
else {
  const scratch = mkdtempSync(join(tmpdir(), 'dmq-mutation-'))
  process.env.NODE_COMPILE_CACHE = join(scratch, 'compiled')
  try {
    // Node's compile cache goes by path and content. With one path for all copies, only changed files are compiled again.
    process.exitCode = runAll(options, join(scratch, 'code'))
  } finally {
    rmSync(scratch, { recursive: true })
  }
}

function runAll({ chosen, form }: Options, folder: string): number {
  const watching = form === 'lines' ? process.stdout : process.stderr
  const outcomes = chosen.map(mutation => {
    const outcome = run(mutation, folder)
    watching.write(`${lineOf(outcome)}\n`)
    return outcome
  })

  if (form === 'table') process.stdout.write(tablesOf(outcomes, SEEDS_MAX))
  if (form === 'json') process.stdout.write(jsonOf(outcomes, SEEDS_MAX))
  watching.write(`${summaryOf(outcomes)}\n`)
  return outcomes.some(hasEscaped) ? 1 : 0
}

function run(mutation: Mutation, folder: string): Outcome {
  const { foundBy } = mutation
  const began = performance.now()

  try {
    copy(folder, foundBy === undefined ? COPIED : COPIED_FOR_TESTS)
    const verdict = foundBy === undefined ? simulate(folder, mutation) : test(folder, mutation, foundBy)
    return { mutation, ...verdict, seconds: (performance.now() - began) / 1000 }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function copy(folder: string, names: readonly string[]): void {
  for (const name of names) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    cpSync(join(root, name), join(folder, name), { recursive: true })
  }
  // A workspace must be the copy's own, or a bug in it would not run.
  mkdirSync(join(folder, 'node_modules'))
  for (const name of readdirSync(join(root, 'node_modules'))) {
    const own = join(folder, 'packages', name)
    symlinkSync(existsSync(own) ? own : join(root, 'node_modules', name), join(folder, 'node_modules', name))
  }
}

/** Runs `work` while the copy has the bug. */
function withBug<Result>(folder: string, { id, edits }: Mutation, work: () => Result): Result {
  const sources = edits.map(({ file }) => [file, readFileSync(join(folder, file))] as const)
  for (const edit of edits) plant(folder, id, edit)
  const result = work()
  for (const [file, source] of sources) writeFileSync(join(folder, file), source)
  return result
}

function plant(folder: string, id: string, { file, find, replace }: Edit): void {
  const path = join(folder, file)
  const source = readFileSync(path, 'utf8')
  const found = source.split(find).length - 1
  if (found !== 1) throw new Error(`"${id}" looks for this in ${file} and finds it ${found} times:\n${find}`)
  writeFileSync(
    path,
    source.replace(find, () => replace),
  )
}

/** A test that fails anyway would seem to catch every bug. */
function checkPasses(folder: string, file: string): void {
  if (passing.has(file)) return
  const { hasPassed, output } = runTestFile(folder, file)
  if (!hasPassed) throw new Error(`${file} fails without a planted bug:\n${output}`)
  passing.add(file)
}

function test(folder: string, mutation: Mutation, file: string): Verdict {
  checkPasses(folder, file)
  const { hasPassed, failed, output } = withBug(folder, mutation, () => runTestFile(folder, file))
  if (!hasPassed && failed === null) throw new Error(`${file} ended without a result:\n${output}`)
  return { caught: failed, seeds: null }
}

function simulate(folder: string, mutation: Mutation): Verdict {
  return bySeeds(
    withBug(folder, mutation, () => firstFailure(folder, argumentsOf(mutation, FIRST_SEED, SEEDS_MAX))),
    seed => {
      const args = argumentsOf(mutation, seed, 1)
      const key = args.join(' ')
      if (!withoutBug.has(key)) withoutBug.set(key, firstFailure(folder, args))
      return withoutBug.get(key) ?? null
    },
  )
}

function argumentsOf(
  { nodes, brokers, clients, scenario, draws }: Mutation,
  seed: number,
  seeds: number,
): string[] {
  const args = ['test/simulator/main.ts', '--seed', String(seed), '--seeds', String(seeds), '--json']
  if (nodes !== undefined) args.push('--nodes', String(nodes))
  if (brokers !== undefined) args.push('--brokers', String(brokers))
  if (clients) args.push('--clients')
  if (scenario) args.push(`--${scenario}`)
  // Other features would only make each seed take longer.
  if (brokers !== undefined) args.push('--draw', draws?.join() ?? 'none')
  return args
}

function firstFailure(folder: string, args: readonly string[]): FailedSeed | null {
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: folder,
    encoding: 'utf8',
    maxBuffer: OUTPUT_BYTES_MAX,
  })

  if (stdout === '') throw new Error(`the simulator ended without a result:\n${stderr}`)
  // The simulator prints the totals of a batch, and the result of a single seed.
  const printed: RunResult | { failures: RunResult[] } = JSON.parse(stdout)
  const [first] = ('failures' in printed ? printed.failures : [printed]).toSorted((a, b) => a.seed - b.seed)
  return first?.failure == null ? null : { seed: first.seed, invariant: first.failure.invariant }
}
