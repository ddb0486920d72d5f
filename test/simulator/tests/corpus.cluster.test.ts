import { test } from 'node:test'
import { BROKER_CORPUS } from '../brokers/corpus.ts'
import { CORPUS } from '../corpus.ts'
import { assertSound } from './sound.ts'

/** Tests kept seeds and some fixed fresh ones. For more: npm run simulate. */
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
