import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CONFLUENT } from '../../harness/foreign-client.ts'
import { unlessInstalled } from '../../harness/installed.ts'
import { transactions } from '../transactions.ts'

test('a group copies records exactly once, and keeps its offsets, while storage nodes and controllers are killed and stand still', {
  ...unlessInstalled(CONFLUENT),
}, async t => {
  const tell = (line: string): void => t.diagnostic(line)
  // This seed begins with faults of a partition leader, a storage node and the controller: each is killed or stands
  // still.
  const { figures, violations } = await transactions({ faultsMax: 5, seed: 8, clients: 3, tell })
  assert.deepEqual(violations, [])
  assert.ok((figures.compacted as number) > 0)
})
