import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Nodes } from '../../src/clients/queue-library/nodes.ts'

test('a node that has waited in vain for a leader is left the second time, and one that refuses at once the first', t => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  t.mock.method(Math, 'random', () => 0)
  const nodes = new Nodes({ urls: ['http://127.0.0.1:1', 'http://127.0.0.1:2'] })
  const portAfter = (askedAt: number, refusedAt: number) => {
    now = refusedAt
    nodes.lackedLeader(askedAt, nodes.urlFor({ path: '/' } as never))
    return /:(\d) /.exec(nodes.silence().message)![1]
  }
  assert.equal(portAfter(0, 5_000), '1')
  assert.equal(portAfter(100, 5_100), '1')
  assert.equal(portAfter(60_000, 65_000), '1')
  assert.equal(portAfter(65_000, 70_000), '2')
  assert.equal(portAfter(70_000, 70_010), '1')
})
