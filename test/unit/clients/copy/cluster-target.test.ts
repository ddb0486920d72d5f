import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { Later } from '../../../../src/clients/copy/patience.ts'
import { targetAt } from '../../../harness/copying.ts'

for (const [proof, isTriedAgain] of [
  ['of another time', true],
  ['wrong', false],
] as const)
  test(`a proof of the cluster key that is ${proof} ${isTriedAgain ? 'is tried again' : 'ends a copy'}`, async t => {
    const error = { code: 'UNAUTHENTICATED', message: 'refused', details: { proof } }
    const server = createServer((_, reply) =>
      reply.writeHead(401, { 'content-type': 'application/json' }).end(JSON.stringify({ error })),
    )
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
    const target = targetAt(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    t.after(() => target.close().then(() => server.close()))
    const failure = await target.topics().catch(one => one)
    assert.match(failure.message, /says UNAUTHENTICATED: refused/)
    assert.equal(failure instanceof Later, isTriedAgain)
  })
