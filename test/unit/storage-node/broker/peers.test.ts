import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DmqError } from '../../../../src/shared/base/errors.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import * as messages from '../../../../src/shared/protocol/peers/messages.ts'
import { Peers } from '../../../../src/storage-node/broker/peers.ts'

/** Node 1, whose peers all respond with these bytes. */
function peersWith(body: Buffer | string) {
  const session = { request: async () => ({ status: 200, body: Buffer.from(body) }) }
  const dialer = { dial: (_url: string, _hello: object, { opened }: any) => opened(session) }
  return new Peers({
    clock: nodeClock,
    dialer,
    requestsMax: 1,
    hello: () => ({ brokerId: 1 }),
    url: () => '',
  } as any)
}

test('peers: a response that cannot be read counts as none', async () => {
  assert.equal(await peersWith(Buffer.from([9])).ask(2, messages.writeMarkers, { markers: [] }), null)
  for (const text of ['{', 'null', '{"response":{"isNew":"yes"}}', '{"code":7}'])
    assert.equal(await peersWith(text).ask(2, messages.checkQueue, { group: 'q' }), null, text)
})

test('peers: a request that lacks its fields is refused, and reaches no handler', async () => {
  const peers = peersWith('')
  peers.serve(messages.checkQueue, () => assert.fail())
  peers.serve(messages.pollJobs, () => assert.fail())
  assert.equal((await peers.respond(2, 1, 'queue-check', Buffer.from('{"group":7}'))).status, 400)
  assert.equal((await peers.respond(2, 1, 'jobs-look', Buffer.from([9]))).status, 400)
  assert.equal((await peers.respond(2, 1, 'of-a-later-release', Buffer.alloc(0))).status, 404)
})

test('peers: both JSON forms of release 0.4 are written and read, and keep the details of an error', async () => {
  const error = { code: 'INVALID_REQUEST', message: 'no', details: { why: 1 } } as const
  for (const [message, request, failure] of [
    [messages.checkQueue, { group: 'q' }, error],
    [messages.schemasEpoch, { topicId: 't' }, { error }],
  ] as any) {
    const peers = peersWith(JSON.stringify(failure))
    await assert.rejects(peers.ask(2, message, request), error)
    peers.serve(message, async () => Promise.reject(new DmqError(error.code, error.message, error.details)))
    const { body } = await peers.respond(2, 1, message.name, Buffer.from(JSON.stringify(request)))
    assert.deepEqual(JSON.parse(`${body}`), failure)
  }
  const change = { name: 'clear', argument: null } as const
  assert.deepEqual(await peersWith('{"answer":null}').ask(2, messages.changeSchemas, change), {
    result: null,
  })
  assert.deepEqual(await peersWith('{"response":["t"]}').ask(2, messages.listQueueTopics, { group: 'q' }), [
    't',
  ])
})
