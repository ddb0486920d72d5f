import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queues } from '../queues.ts'

test('while nodes lose power and workers are killed, each job is accepted or dead, and none comes again', async t => {
  const tell = (line: string): void => t.diagnostic(line)
  const { figures, violations } = await queues({
    jobs: 1_500,
    faultsMax: 1,
    seed: 1,
    clients: 1,
    losesPower: true,
    tell,
  })
  assert.deepEqual(violations, [])
  assert.equal(figures.acknowledged, 1_500)
  assert.ok(Number(figures['delayed records']) > 0)
  for (const name of ['dmq/queue', 'share consumers']) {
    const { acceptances, dead } = figures[name] as { acceptances: number; dead: number }
    assert.ok(acceptances > 0 && dead > 0, name)
  }
})
