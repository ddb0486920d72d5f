import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../harness/program.ts'
import { MUTATIONS } from '../mutations/all.ts'

test('every planted bug has its place in the code as it is now, exactly one', () => {
  for (const { id, edits } of MUTATIONS) {
    for (const { file, find } of edits) {
      const found = readFileSync(join(root, file), 'utf8').split(find).length - 1
      assert.equal(found, 1, `"${id}" looks for this in ${file}:\n${find}`)
    }
  }
})

test('every file of tests that a planted bug names exists', () => {
  for (const { id, foundBy } of MUTATIONS)
    assert.ok(foundBy === undefined || existsSync(join(root, foundBy)), `"${id}" names ${foundBy}`)
})

test('no two planted bugs have the same name', () => {
  const names = MUTATIONS.map(({ id }) => id)
  assert.deepEqual(
    names.filter((name, i) => names.indexOf(name) !== i),
    [],
  )
})
