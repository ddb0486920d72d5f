import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { BROKERS, HISTORY, PARTITIONS, STATE, TOPICS } from '../../../../src/metadata-node/mirror/tables.ts'

test('the tables are those that existing databases have', () => {
  const tables = JSON.stringify([STATE, BROKERS, TOPICS, PARTITIONS, HISTORY])
  assert.equal(
    createHash('sha256').update(tables).digest('hex').slice(0, 16),
    '35f9d2abf91ec669',
    'tables.ts has changed. Add a migration that makes the same change where it is missing; then put the new digest here',
  )
})
