import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterKey } from '../../../../src/shared/io/cluster-key.ts'

test('a key is changed in three steps, and at each every two nodes accept each other', () => {
  const steps = [['old'], ['old', 'new'], ['new', 'old'], ['new']].map(secrets => new ClusterKey(...secrets))
  for (const [i, before] of steps.entries()) {
    const after = steps[Math.min(i + 1, steps.length - 1)]!
    assert.ok(after.verify(before.prove('text'), 'text'))
    assert.ok(before.verify(after.prove('text'), 'text'))
  }
  assert.ok(!steps[0]!.verify(steps[2]!.prove('text'), 'text'), 'no step can be left out')
})

test('who holds a key has the new one when it is changed', () => {
  const key = new ClusterKey('old')
  key.become(new ClusterKey('new', 'old'))
  assert.ok(new ClusterKey('new').verify(key.prove('text'), 'text'))
})
