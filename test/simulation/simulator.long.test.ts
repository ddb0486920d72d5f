import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BROKER_CORPUS } from '../../simulator/brokers/corpus.ts'
import { runClientsSeed } from '../../simulator/clients/run.ts'
import { CORPUS } from '../../simulator/corpus.ts'
import { assertSound, type Seed } from './sound.ts'

/** Seeds of the corpora that take less than a second: this part of the simulator runs in every test run. For more: npm run test-long, npm run simulate. */
const SHORT = [6, 46, 70, 74]
const SHORT_WITH_BROKERS = [17]

for (const { seed, nodes, why } of CORPUS.filter(({ seed }) => SHORT.includes(seed)))
  test(`seed ${seed}: ${why}`, async () => void (await assertSound({ seed, nodes })))

for (const kept of BROKER_CORPUS.filter(({ seed }) => SHORT_WITH_BROKERS.includes(seed)))
  test(`seed ${kept.seed} with ${kept.brokers} storage nodes: ${kept.why}`, async () =>
    void (await assertSound(kept)))

/** Checks that a seed always gives the same run, with and without printing its story. The corpora rest on that. */
async function isOneRun(seed: Seed): Promise<void> {
  const lines: string[] = []
  const traced = await assertSound(seed, line => void lines.push(line))
  assert.ok(lines.length > 100, `${lines.length} lines`)
  assert.equal((await assertSound(seed)).digest, traced.digest)
}

test('one seed is one run, to the last byte', () => isOneRun({ seed: 18, nodes: null }))

test('one seed of the whole system is one run', () => isOneRun({ seed: 151, nodes: null, brokers: 4 }))

test('a seed with consumer groups and transactions is sound', async () => {
  const { failure } = await runClientsSeed({ seed: 2, nodes: null, brokers: 4, write: null })
  assert.equal(failure, null, failure?.text)
})
