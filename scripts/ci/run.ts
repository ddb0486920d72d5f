// What `.ci/run` does. Its comment has the arguments.

import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { table } from '../../src/clients/cli/table.ts'
import { root } from '../../test/harness/program.ts'
import { changedFiles, cleanCommit, foldersToTest } from './changes.ts'
import { githubJobs } from './github-jobs.ts'
import { ALWAYS, clusterPart, PARTS, type Part, WEEKLY } from './parts.ts'
import { Progress } from './progress.ts'

const GROUPS: Readonly<Record<string, readonly Part[]>> = { all: PARTS, weekly: WEEKLY }

const args = process.argv.slice(2)
const isGate = args.length === 0
/** Only the release check remembers results, and only for the very files of a commit. */
const commit = args[0] === 'all' ? cleanCommit() : null
const kept = (name: string): string | undefined =>
  commit === null ? undefined : join(root, '.dmq', 'ci', commit, name)
const progress = Progress.of(kept('steps'))

if (args[0] === 'list') console.log(`${listOf('PART', PARTS)}\n\n${listOf('WEEKLY', WEEKLY)}`)
else if (args[0] === 'github-jobs')
  console.log(
    JSON.stringify(githubJobs(named(args[1]!), process.env, note => console.error(`::warning::${note}`))),
  )
else process.exitCode = (await runParts(isGate ? gate() : args.flatMap(named))) ? 0 : 1

function listOf(title: string, parts: readonly Part[]): string {
  return table(
    [title, 'WHAT'],
    parts.map(({ name, about, runner }) => [name, runner ? `${about}; needs ${runner.needs}` : about]),
  )
}

function named(name: string): readonly Part[] {
  const known = [...PARTS, ...WEEKLY]
  const parts = Object.hasOwn(GROUPS, name) ? GROUPS[name]! : known.filter(part => part.name === name)
  if (parts.length > 0) return parts
  console.error(
    `there is no part ${name}; expected all, weekly, or some of: ${known.map(one => one.name).join(' ')}`,
  )
  process.exit(2)
}

function gate(): readonly Part[] {
  const change = changedFiles()
  const folders = change === null ? 'all' : foldersToTest(change.files)
  const since = change === null ? 'DMQ_CI_BASE names no earlier commit' : `since ${change.base}`
  console.log(`Cluster tests (${since}): ${`${folders}` || 'none'}`)
  if (folders === 'all') return [...ALWAYS, clusterPart()]
  return folders.length === 0 ? ALWAYS : [...ALWAYS, clusterPart(folders)]
}

/** The gate ends at its first failure. Other runs go on, so that one run shows all that fails. */
async function runParts(parts: readonly Part[]): Promise<boolean> {
  if (args[0] === 'all' && commit === null)
    console.log('Some changes are not committed, so this run cannot go on after an interruption.')
  const rows: string[][] = []
  let havePassed = true
  for (const part of parts) {
    const hasPassed = await runPart(part)
    rows.push(rowOf(part, hasPassed))
    havePassed &&= hasPassed
    if (isGate && !hasPassed) break
  }
  console.log(`\n${table(['PART', 'RESULT', 'SECONDS'], rows)}`)
  return havePassed
}

async function runPart(part: Part): Promise<boolean> {
  const { name, install = 'true', steps } = part
  if (steps.every(step => progress.hasPassed(step))) return true
  const seed = WEEKLY.includes(part) ? (process.env.SEED ?? `${randomInt(1, 2 ** 30)}`) : process.env.SEED
  console.log(`== ${name}${seed === undefined ? '' : `, with SEED=${seed}`}`)
  const bash = async (line: string, files?: string): Promise<boolean> => {
    const env = { ...process.env, SEED: seed, DMQ_TEST_PROGRESS: files }
    return spawnSync('bash', ['-euc', line], { stdio: 'inherit', env }).status === 0
  }
  // It runs again after an interruption: the machine may be a new one.
  if (!(await bash(install))) return false
  let havePassed = true
  for (const [i, step] of steps.entries()) {
    havePassed = (await progress.attempt(step, () => bash(step, kept(`${name}-${i}`)))) && havePassed
    if (isGate && !havePassed) break
  }
  return havePassed
}

/** A test that fails and then passes has found something, so a later pass does not hide the failure. */
function rowOf({ name, steps }: Part, hasPassed: boolean): string[] {
  const results = steps.flatMap(step => progress.resultsOf(step))
  // A step that was interrupted has no result, but its files have.
  const hasFailed =
    results.some(result => !result.hasPassed) ||
    steps.some((_, i) => Progress.of(kept(`${name}-${i}`)).hasFailures)
  const passed = !hasFailed ? 'passed' : 'passed, after a failure'
  const seconds = results.reduce((sum, result) => sum + result.seconds, 0)
  return [name, hasPassed ? passed : 'FAILED', `${Math.round(seconds)}`]
}
