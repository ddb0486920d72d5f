import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runJoinsSeed } from '../joins/run.ts'

/** For more: npm run simulate -- --joins. */
test('voters that join by themselves mend lost disks and grow the quorum, while the network is cut', async () => {
  let swaps = 0
  for (let seed = 1; seed <= 10; seed++) {
    const { failure, counts } = await runJoinsSeed({ seed, nodes: null, write: null })
    assert.equal(
      failure,
      null,
      `${failure?.text}\nreplay: npm run simulate -- --seed ${seed} --joins --trace`,
    )
    swaps += counts.disksSwapped ?? 0
  }
  assert.ok(swaps > 0)
})
