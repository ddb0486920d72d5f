import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { projectFiles } from '../harness/files.ts'
import { root } from '../harness/program.ts'
import { nightlyJobs } from '../scripts/ci/nightly-jobs.ts'
import { filesOf, PARTS, partNamed } from '../scripts/ci/parts.ts'
import { shareOf, shares } from '../scripts/ci/share.ts'
import { keptSeconds } from '../scripts/test-times.ts'

test('CI: every file with tests belongs to exactly one part', () => {
  const withTests = projectFiles(
    'test/**/*.ts',
    // Each of these two folders is the parts of one test file.
    ['test/api/{contract,hostile}/*'],
  ).filter(
    file =>
      /\.(test|long)\.ts$/.test(file) || /^(test|describe)\(/m.test(readFileSync(join(root, file), 'utf8')),
  )
  assert.deepEqual(PARTS.flatMap(filesOf).sort(), withTests.sort())
})

test('CI: every pattern of a part names a file, and a part with files runs them', () => {
  for (const { name, files = [], command } of PARTS) {
    for (const pattern of files) assert.notDeepEqual(projectFiles(pattern), [], `${name}: ${pattern}`)
    if (files.length > 0 && command !== undefined)
      assert.ok(command.includes(name === 'short' ? 'npm test' : `--part ${name}`), name)
  }
})

test('CI: the commits of the gate reach every test that is shared', () => {
  const reached = Array.from(shares().keys(), i => shareOf(i.toString(16).padStart(8, '0')))
  const shared = PARTS.filter(({ stage }) => stage === 'shared')
  assert.deepEqual(reached.flatMap(({ files = [] }) => files).sort(), shared.flatMap(filesOf).sort())
  assert.deepEqual(new Set(reached.map(({ name }) => name)), new Set(shared.map(({ name }) => name)))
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

test('npm test: the kept processor time of its files leaves it within three minutes on two cores', () => {
  // The files of under a second, and the loading of all, take about 130 s more.
  const kept = keptSeconds()
  const seconds = filesOf(partNamed('short')).reduce((sum, file) => sum + (kept[file] ?? 0), 0)
  assert.ok(seconds <= 210, `they take ${seconds} s. Move some to DETAILS in scripts/ci/parts.ts`)
})
