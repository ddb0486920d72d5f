import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CANNOT_BOOT } from '../boots.ts'
import { FAULTS } from '../faults.ts'
import { records } from '../records.ts'

test('storage nodes lose power, are cut off and wiped, and so on: acknowledged records are there once, and in order', async t => {
  const tell = (line: string): void => t.diagnostic(line)
  // Each fault occurs once.
  const { figures, violations } = await records({
    faultsMax: FAULTS.length,
    seed: Number(process.env.SEED ?? 1),
    clients: 3,
    losesPower: true,
    tell,
  })
  assert.deepEqual(violations, [])
  assert.equal(Object.keys(figures.faults as object).length, FAULTS.length)
  // One of the faults kills all seven nodes.
  await t.test('they start although their old process ids are taken', { skip: CANNOT_BOOT }, () =>
    assert.ok((figures.takenPids as number) >= 7, `${figures.takenPids} were taken`),
  )
})
