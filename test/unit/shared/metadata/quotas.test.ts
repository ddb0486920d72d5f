import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { decide } from '../../../../src/shared/metadata/commands/change-quota.ts'
import { type Quota, QuotaTable } from '../../../../src/shared/metadata/quotas.ts'
import { type Intent, Machine, raised } from './machine.ts'

type Change = Omit<Extract<Intent, { type: 'ChangeQuotaCommand' }>, 'type'>

function clusterWithQuotas(...changes: readonly Change[]): Machine {
  const machine = new Machine()
  machine.accept(raised(9))
  for (const change of changes) machine.accept({ type: 'ChangeQuotaCommand', ...change })
  return machine
}

test('the most specific quota counts, and clients that share it have one account', () => {
  const writes = (limit: number): Quota['limits'] => ({ producer_byte_rate: limit })
  const all: Quota[] = [
    { user: 'ann', clientId: 'app', limits: writes(1) },
    { user: 'ann', clientId: null, limits: writes(2) },
    { user: 'ann', limits: writes(3) },
    { user: null, clientId: 'app', limits: writes(4) },
    { user: null, clientId: null, limits: writes(5) },
    { user: null, limits: writes(6) },
    { clientId: 'app', limits: writes(7) },
    { clientId: null, limits: writes(8) },
  ]
  const accounts = [
    '["ann","app"]',
    '["ann","app"]',
    '["ann",0]',
    '["ann","app"]',
    '["ann","app"]',
    '["ann",0]',
  ]
  for (const [i, account] of [...accounts, '[0,"app"]', '[0,"app"]'].entries())
    assert.deepEqual(new QuotaTable(all.slice(i)).allowance('producer_byte_rate', 'ann', 'app'), {
      limit: i + 1,
      account,
    })
  assert.equal(new QuotaTable(all).allowance('consumer_byte_rate', 'ann', 'app'), null)
  assert.equal(new QuotaTable(all.slice(0, 4)).allowance('producer_byte_rate', 'bob', 'other'), null)
})

describe('quotas of a cluster', () => {
  test('are changed limit by limit, and go with their last one', () => {
    const machine = clusterWithQuotas()
    const { stateHash } = machine.image
    const change = (limits: Change['limits']) => {
      machine.accept({ type: 'ChangeQuotaCommand', clientId: 'app', limits })
      return machine.image.cluster.quotas
    }
    change({ producer_byte_rate: 100 })
    assert.deepEqual(change({ consumer_byte_rate: 50 }), [
      { clientId: 'app', limits: { consumer_byte_rate: 50, producer_byte_rate: 100 } },
    ])
    change({ consumer_byte_rate: null })
    assert.equal(change({ producer_byte_rate: null }), undefined)
    assert.equal(machine.image.stateHash, stateHash)
  })

  test('are the same state, in whatever order they came', () => {
    const ann: Change = { user: 'ann', limits: { producer_byte_rate: 1 } }
    const each: Change = { user: null, limits: { request_percentage: 2 } }
    const states = [
      [ann, each],
      [each, ann],
    ].map(changes => clusterWithQuotas(...changes).image.stateHash)
    assert.equal(states[0], states[1])
  })

  test('are at most a thousand', () => {
    const limits = { producer_byte_rate: 1 }
    const quotas = Array.from({ length: 1_000 }, (_, i) => ({ clientId: `c${i}`, limits }))
    const { image } = clusterWithQuotas()
    image.putCluster({ ...image.cluster, quotas })
    const change = { type: 'ChangeQuotaCommand', time: 0, limits: { producer_byte_rate: 2 } } as const
    const refused = decide(image, { ...change, clientId: 'one more' })
    assert.equal('rejected' in refused && refused.rejected, 'INVALID_REQUEST')
    assert.ok('changes' in decide(image, { ...change, clientId: 'c1' }))
  })
})
