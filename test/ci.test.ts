import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../harness/program.ts'
import { filesOf, PARTS } from '../scripts/ci/parts.ts'
import { shareOf, shares } from '../scripts/ci/share.ts'

test('CI: every file with tests belongs to exactly one part', () => {
  const withTests = globSync('test/**/*.ts', {
    cwd: root,
    // Each of these two folders is the parts of one test file.
    exclude: ['test/api/{contract,hostile}/*'],
  }).filter(
    file =>
      /\.(test|long)\.ts$/.test(file) || /^(test|describe)\(/m.test(readFileSync(join(root, file), 'utf8')),
  )
  assert.deepEqual(PARTS.flatMap(filesOf).sort(), withTests.sort())
})

test('CI: every pattern of a part names a file, and a part with files runs them', () => {
  for (const { name, files = [], command } of PARTS) {
    for (const pattern of files)
      assert.notDeepEqual(globSync(pattern, { cwd: root }), [], `${name}: ${pattern}`)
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
