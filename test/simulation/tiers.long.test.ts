import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runTiersSeed } from '../../simulator/tiers/run.ts'

/** For more: npm run simulate -- --brokers 4 --tiers. Even seeds have clients or queues. In 6013 a replica evicts on a slow disk; in 6038 a producer's last records are compacted, and then expire. */
for (const seed of [1, 2, 3, 6013, 6038])
  test(`tiers: all rules hold in seed ${seed}`, async () => {
    const { failure, counts } = await runTiersSeed({ seed, nodes: null, brokers: 4, write: null })
    const replay = `npm run simulate -- --seed ${seed} --brokers 4 --tiers --trace`
    assert.equal(failure, null, `${failure?.text}\nreplay: ${replay}`)
    assert.ok(counts.remoteRecordsRead! > 0)
    assert.equal(counts.snapshotsRestored ?? 0, seed % 2 === 0 ? 2 : 0)
  })
