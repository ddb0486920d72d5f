import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { projectFiles } from '../harness/files.ts'
import { root } from '../harness/program.ts'
import { nightlyJobs } from '../scripts/ci/nightly-jobs.ts'
import { filesOf, PARTS } from '../scripts/ci/parts.ts'
import { shareOf, touchedBy } from '../scripts/ci/share.ts'
import { keptSeconds } from '../scripts/test-times.ts'

test('CI: the name of each file with tests names a part that runs it', () => {
  const withTests = projectFiles(
    'test/**/*.ts',
    // Each of these two folders is the parts of one test file.
    ['test/api/{contract,hostile}/*'],
  ).filter(
    file => /\.test\.ts$/.test(file) || /^(test|describe)\(/m.test(readFileSync(join(root, file), 'utf8')),
  )
  assert.deepEqual(PARTS.flatMap(({ name }) => filesOf(name)).sort(), withTests.sort())
  for (const { name, command } of PARTS) {
    const runsFiles =
      command === undefined || command.includes(name === 'short' ? 'npm test' : `--part ${name}`)
    assert.equal(filesOf(name).length > 0, runsFiles, name)
  }
})

test('CI: each part of which the gate takes shares watches folders that exist', () => {
  for (const { name, stage, watches = [] } of PARTS) {
    if (stage === 'shared') assert.notDeepEqual(watches, [], name)
    for (const path of watches) assert.ok(existsSync(join(root, path)), `${name} watches ${path}`)
  }
})

test("CI: the gate's share is of the part with the most changed files: its changed tests, and then its quickest", () => {
  const ofConsole = ['src/clients/console/app.tsx', 'src/clients/console/main.tsx']
  const changed = ['src/clients/bullmq-backend/index.ts', 'src/shared/schemas/avro/parse.ts', ...ofConsole]
  assert.deepEqual(
    touchedBy(changed).map(({ name }) => name),
    ['console', 'schemas', 'laws', 'bullmq'],
  )
  const [slow, quick, ...others] = filesOf('console') as [string, string, ...string[]]
  const kept = { [slow]: 390, [quick]: 5, ...Object.fromEntries(others.map(file => [file, 399])) }
  const filesIn = (more: string[]) =>
    shareOf([...changed, ...more], kept)!.command!.split(' --part console ')[1]
  assert.equal(filesIn([]), `${quick} ${slow}`)
  assert.equal(filesIn([others[0]!]), others[0])
  assert.equal(shareOf(['README.md', 'src/clients/bullmq-backend/index.ts']), null)
})

test('CI: a part that needs a special runner gets the one of its variable, or is left out with a warning', () => {
  const warnings: string[] = []
  const jobs = nightlyJobs({ DMQ_RUNNER_WITH_LARGE_DISK: 'big' }, note => warnings.push(note))
  const runnerOf = (name: string) => jobs.find(({ part }) => part === name)?.runner
  assert.deepEqual(['soaks', 'large-copy', 'kubernetes'].map(runnerOf), ['ubuntu-24.04', 'big', undefined])
  assert.match(warnings.join(), /^kubernetes does not run: it needs a runner with cgroups v1/)

  const workflow = readFileSync(join(root, '.github', 'workflows', 'nightly.yml'), 'utf8')
  for (const { runner } of PARTS) if (runner) assert.ok(workflow.includes(`vars.${runner.variable} `))
})

/** The first major version of each action whose `action.yml` says `using: node24`. GitHub's runners no longer have Node 20. */
const ON_NODE_24: Record<string, number> = {
  'actions/checkout': 5,
  'actions/setup-go': 6,
  'actions/setup-node': 5,
  'actions/upload-artifact': 6,
  'mamba-org/setup-micromamba': 3,
}

test('CI: the workflows use only actions that run on Node 24', () => {
  const texts = projectFiles('.github/workflows/*.yml').map(file => readFileSync(join(root, file), 'utf8'))
  const used = [...texts.join('\n').matchAll(/uses: ([^.\s]\S*)@v?(\S+)/g)]
  assert.deepEqual([...new Set(used.map(([, action]) => action))].sort(), Object.keys(ON_NODE_24))
  for (const [line, action, version] of used) assert.ok(Number(version) >= ON_NODE_24[action!]!, line)
})

test('CI: only npm test on Windows may fail without blocking the gate, and a warning says so', () => {
  const { jobs } = parse(readFileSync(join(root, '.github', 'workflows', 'gate.yml'), 'utf8'))
  const all = Object.values<any>(jobs).flatMap(job => [job, ...(job.steps ?? [])])
  const [lenient, ...others] = all.filter(one => 'continue-on-error' in one)
  assert.deepEqual([lenient.run, others], ['npm test', []])
  assert.match(lenient['continue-on-error'], /^\$\{\{ runner\.os == 'Windows' \}\}$/)
  const warning = all.find(one => one.run?.includes('::warning::'))
  assert.ok(warning.if.includes(`steps.${lenient.id}.outcome == 'failure'`))
})

test('npm test: the kept processor time of its files leaves it within 150 s on two cores', () => {
  // The files of under a second, and the loading of all, take about 130 s more.
  const kept = keptSeconds()
  const seconds = filesOf('short').reduce((sum, file) => sum + (kept[file] ?? 0), 0)
  assert.ok(seconds <= 210, `they take ${seconds} s. Name some NAME.details.test.ts`)
})
