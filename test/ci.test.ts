import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { foldersToTest, TESTED_IN } from '../scripts/ci/changes.ts'
import { githubJobs } from '../scripts/ci/github-jobs.ts'
import { KINDS, type Kind, TESTS_BY_OTHER_NAMES, testFiles } from '../scripts/ci/kinds.ts'
import { PARTS, WEEKLY } from '../scripts/ci/parts.ts'
import { Progress } from '../scripts/ci/progress.ts'
import { projectFiles } from './harness/files.ts'
import { root } from './harness/program.ts'

const read = (file: string) => readFileSync(join(root, file), 'utf8')

test('CI: the name of each file with tests tells one of the three kinds', () => {
  const withTests = projectFiles('test/**/*.ts', TESTS_BY_OTHER_NAMES).filter(
    file => file.endsWith('.test.ts') || /^(test|describe)\(/m.test(read(file)),
  )
  assert.deepEqual(
    withTests.filter(file => !/\/[\w-]+(\.cluster|\.outside)?\.test\.ts$/.test(file)),
    [],
  )
  assert.deepEqual(KINDS.flatMap(kind => testFiles(kind)).sort(), withTests)
})

test('CI: only a test that says so in its name starts a cluster, or needs software from outside', () => {
  const matching = (files: string[], pattern: RegExp) =>
    files.filter(file => file !== 'test/ci.test.ts' && pattern.test(read(file)))
  const outside = /\bunlessInstalled\(|DMQ_TEST_POSTGRES|harness\/old-release\.ts/
  const cluster = /\b(startCluster|startKafkaCluster|(Inner|Secure)?Cluster\.(start|prepare)|assertSound)\(/
  assert.deepEqual(matching([...testFiles('unit'), ...testFiles('cluster')], outside), [])
  assert.deepEqual(matching(testFiles('unit'), cluster), [])
})

test('CI: the release check has twelve parts at most, and runs each test file once', () => {
  assert.ok(PARTS.length <= 12)
  const run = PARTS.flatMap(({ steps }) => steps).flatMap(step => {
    const [, kind, folders] = /--kind (\w+)(.*)/.exec(step) ?? []
    if (kind === undefined) return step.endsWith('npm test') ? testFiles('unit') : []
    return testFiles(kind as Kind, folders ? folders.trim().split(' ') : undefined)
  })
  assert.deepEqual(run.sort(), projectFiles('test/**/*.test.ts'))
})

test('CI: a weekly part runs each long soak', () => {
  const steps = WEEKLY.flatMap(part => part.steps)
  for (const file of projectFiles('test/soak/long/*'))
    assert.ok(
      steps.some(step => step.endsWith(file)),
      file,
    )
})

test('CI: the gate takes the cluster tests of the changed folders, and all for a file that no rule knows', () => {
  assert.deepEqual(
    foldersToTest(['CHANGELOG.md', 'test/unit/a.test.ts', 'test/compat/a.outside.test.ts']),
    [],
  )
  assert.deepEqual(
    foldersToTest(['packages/dmq-bullmq/src/index.ts', 'test/cli/new.cluster.test.ts', 'README.md']),
    ['bullmq', 'cli', 'docs', 'laws', 'releases'],
  )
  for (const file of ['src/shared/io/disk.ts', 'src/new/a.ts', 'test/kafka/scene.ts', 'package-lock.json'])
    assert.equal(foldersToTest(['README.md', file]), 'all')
})

test('CI: the rules of the gate name folders that exist, and that have cluster tests', () => {
  for (const [path, folders] of Object.entries(TESTED_IN)) {
    assert.ok(existsSync(join(root, path)), path)
    for (const folder of folders)
      assert.notDeepEqual(testFiles('cluster', [posix.join('test', folder)]), [], folder)
  }
})

test('CI: a run that goes on repeats what has failed or has not ended, and remembers the failure', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-progress-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'commit', 'steps')
  let isCurrent = true
  const first = new Progress(path, () => isCurrent)
  await first.attempt('passes', async () => true)
  await first.attempt('fails', async () => false)
  void first.attempt('is interrupted', () => new Promise(() => {}))

  const second = new Progress(path, () => isCurrent)
  const ran: string[] = []
  for (const name of ['passes', 'fails', 'is interrupted'])
    assert.equal(await second.attempt(name, async () => ran.push(name) > 0), true)
  assert.deepEqual(ran, ['fails', 'is interrupted'])
  assert.deepEqual(
    second.resultsOf('fails').map(({ hasPassed }) => hasPassed),
    [false, true],
  )

  const edited = second.attempt('passes only after an edit', async () => {
    isCurrent = false
    return true
  })
  await assert.rejects(edited, /the files have changed during the run/)
  assert.equal(new Progress(path, () => true).hasPassed('passes only after an edit'), false)
})

test('CI: a part that needs a special runner gets the one of its variable, or is left out with a warning', () => {
  const warnings: string[] = []
  const jobs = githubJobs([...PARTS, ...WEEKLY], { DMQ_RUNNER_WITH_LARGE_DISK: 'big' }, note =>
    warnings.push(note),
  )
  const runnerOf = (name: string) => jobs.find(({ part }) => part === name)?.runner
  assert.deepEqual(['soaks', 'large-copy', 'kubernetes'].map(runnerOf), ['ubuntu-24.04', 'big', undefined])
  assert.match(warnings.join(), /^kubernetes does not run: it needs a runner with cgroups v1/)

  const workflow = readFileSync(join(root, '.github', 'workflows', 'scheduled.yml'), 'utf8')
  for (const { runner } of [...PARTS, ...WEEKLY])
    if (runner) assert.ok(workflow.includes(`vars.${runner.variable} `))
})

/** The first major version of each action whose `action.yml` says `using: node24`. GitHub's runners no longer have Node 20. */
const ON_NODE_24: Record<string, number> = {
  'actions/checkout': 5,
  'actions/setup-go': 6,
  'actions/setup-java': 5,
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
  assert.deepEqual([lenient.run, others], ['npm test -- test/unit test/bullmq', []])
  assert.match(lenient['continue-on-error'], /^\$\{\{ runner\.os == 'Windows' \}\}$/)
  const warning = all.find(one => one.run?.includes('::warning::'))
  assert.ok(warning.if.includes(`steps.${lenient.id}.outcome == 'failure'`))
})
