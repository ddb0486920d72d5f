import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { BROKER_CORPUS } from '../../simulator/brokers/corpus.ts'
import { CORPUS } from '../../simulator/corpus.ts'
import { assertSound } from './sound.ts'

/** Tests kept seeds and some fixed fresh ones, and checks that planted bugs are noticed. For more: npm run simulate, npm run mutate. */
const FRESH = [9_000, 9_001, 9_002, 9_003]

for (const { seed, nodes, why } of CORPUS)
  test(`seed ${seed}: ${why}`, async () => void (await assertSound({ seed, nodes })))

for (const kept of BROKER_CORPUS)
  test(`seed ${kept.seed} with ${kept.brokers} storage nodes: ${kept.why}`, async () =>
    void (await assertSound(kept)))

test(`seeds ${FRESH} are sound`, async () => {
  for (const seed of FRESH) await assertSound({ seed, nodes: null })
})

test(`seeds of the whole system, ${FRESH}, are sound`, async () => {
  for (const seed of FRESH) await assertSound({ seed, nodes: null, brokers: 4 })
})

for (const bug of ['a leader counts what it has not synced', 'a broker that is fenced stays in its ISRs'])
  test(`a planted bug is caught: ${bug}`, () => {
    const script = join(import.meta.dirname, '../../simulator/mutate.ts')
    const { stdout, status } = spawnSync(process.execPath, [script, bug], { encoding: 'utf8' })
    assert.equal(status, 0, stdout)
    assert.match(stdout, /1 of 1 planted bugs were caught/)
  })
