import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'

for (const [verb, body, expected] of [
  ['job', { jobs: [] }, null],
  ['retry', { isChanged: true }, true],
  ['remove', { isChanged: true }, true],
] as const)
  test(`${verb} waits until a partition has a leader again`, async t => {
    let refusals = 0
    const error = { code: 'LEADER_NOT_AVAILABLE', message: 'dlq.emails: partition 0 cannot be read now' }
    const node = createServer((request, response) => {
      const isRefused = request.url!.includes('emails') && refusals < 2
      if (isRefused) refusals += 1
      response.writeHead(isRefused ? 409 : 200, { 'content-type': 'application/json' })
      response.end(JSON.stringify(isRefused ? { error } : body))
    }).listen(0, '127.0.0.1')
    t.after(() => node.close())
    await once(node, 'listening')
    const urls = `http://127.0.0.1:${(node.address() as AddressInfo).port}`
    await using connection = connect({ urls, stream: false })

    assert.equal(await connection.queue('emails')[verb]('a'), expected)
    assert.equal(refusals, 2)
  })
