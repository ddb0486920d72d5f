import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requireNode } from 'dmq-wire/base/node-version'

test('a library refuses a Node before 26, and takes Bun and Deno whichever they imitate', () => {
  assert.throws(() => requireNode('dmq-queue', { node: '24.24.0' }), {
    message: 'dmq-queue needs Node 26 or later; this is Node 24.24.0',
  })
  for (const versions of [
    { node: '26.0.0' },
    { node: '100.1.0' },
    { node: '24.3.0', bun: '1.5.0' },
    { node: '24.2.0', deno: '2.9.10' },
  ])
    assert.doesNotThrow(() => requireNode('dmq-queue', versions))
})
