import assert from 'node:assert/strict'
import type { AddressInfo } from 'node:net'
import { createServer } from 'node:net'
import { test } from 'node:test'
import fastify from 'fastify'
import type { Context } from '../../../../src/metadata-node/rest-api/context.ts'
import { forwardWrites } from '../../../../src/metadata-node/rest-api/forward.ts'
import { HttpClient } from '../../../../src/shared/io/http-client.ts'

test('a forwarded write that never reached the controller may be repeated; of one that did, the outcome is unknown', async t => {
  const controller = createServer(socket => socket.once('data', () => socket.destroy()))
  await new Promise<void>(resolve => controller.listen(0, '127.0.0.1', resolve))
  const url = `http://127.0.0.1:${(controller.address() as AddressInfo).port}`
  const http = new HttpClient()
  const app = fastify()
  t.after(() => [http.close(), app.close()])
  const consensus = { leadership: { leader: 2, ready: false } }
  forwardWrites(app, { nodeId: 1, consensus, urlOf: () => url, http, timeoutMs: 1_000 } as unknown as Context)
  app.post('/topics', () => assert.fail('this node is not the controller'))
  const codeOf = async () =>
    (await app.inject({ method: 'POST', url: '/topics', headers: { prefer: 'forward' } })).json().code

  assert.equal(await codeOf(), 'COMMIT_TIMEOUT')

  await new Promise(resolve => controller.close(resolve))
  assert.equal(await codeOf(), 'NOT_CONTROLLER')
})
