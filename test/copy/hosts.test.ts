import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { targetAt } from '../harness/copying.ts'

test('a copy gets no more replicas than its target has machines', async t => {
  const broker = { status: 'ONLINE', host: 'localhost', port: 9 }
  const brokers = [{ brokerId: 1 }, { brokerId: 2 }, { brokerId: 11, hostId: 1 }].map(one => ({
    ...broker,
    ...one,
  }))
  const server = createServer((_, response) =>
    response
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify({ brokers, topics: [], replicationFactor: 2 })),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const target = targetAt(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  t.after(() => Promise.all([target.close(), server[Symbol.asyncDispose]()]))
  await target.topics()
  assert.equal(target.replicasFor({ replicationFactor: 3 }), 2)
})
