import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DmqError } from 'dmq-wire/base/errors'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { NO_UUID } from '../../../../src/shared/protocol/kafka/fields.ts'
import * as messages from '../../../../src/shared/protocol/peers/messages.ts'
import { Peers } from '../../../../src/storage-node/broker/peers.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

const RESERVE = { group: 'q', creates: false }

/** Node 1, whose peers all respond with these bytes. */
function peersWith(
  body: Buffer | string,
  session: object = { request: async () => ({ status: 200, body: Buffer.from(body) }) },
) {
  const dialer = { dial: (_url: string, _hello: object, { opened }: any) => opened(session) }
  return new Peers({
    clock: nodeClock,
    dialer,
    requestsMax: 1,
    supports: (level: number) => level <= 21,
    hello: () => ({ brokerId: 1 }),
    url: () => '',
  } as any)
}

test('peers: a response that cannot be read counts as none', async () => {
  assert.equal(await peersWith(Buffer.from([9])).ask(2, messages.writeMarkers, { markers: [] }), null)
  for (const text of ['{', 'null', '{"response":{"isNew":"yes"}}', '{"code":7}'])
    assert.equal(await peersWith(text).ask(2, messages.reserveGroup, RESERVE), null, text)
})

test('peers: a request that lacks its fields is refused, and reaches no handler', async () => {
  const peers = peersWith('')
  peers.serve(messages.reserveGroup, () => assert.fail())
  peers.serve(messages.showSchedule, () => assert.fail())
  assert.equal((await peers.respond(2, 1, 'share-reserve', Buffer.from('{"group":7}'))).status, 400)
  assert.equal((await peers.respond(2, 1, 'schedule-show', Buffer.from([9]))).status, 400)
  assert.equal((await peers.respond(2, 1, 'of-a-later-release', Buffer.alloc(0))).status, 404)
})

test('peers: both JSON forms of release 0.4 are written and read, and keep the details of an error', async () => {
  const error = { code: 'INVALID_REQUEST', message: 'no', details: { why: 1 } } as const
  for (const [message, request, failure] of [
    [messages.reserveGroup, RESERVE, error],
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
  assert.deepEqual(await peersWith('{"response":{"isNew":true}}').ask(2, messages.reserveGroup, RESERVE), {
    isNew: true,
  })
})

test('peers: a message is not sent below its level', async () => {
  const peers = peersWith('{"response":{"isNew":true}}')
  assert.deepEqual(await peers.ask(2, { ...messages.reserveGroup, since: 21 }, RESERVE), { isNew: true })
  assert.equal(await peers.ask(2, { ...messages.reserveGroup, since: 22 }, RESERVE), null)
})

test('peers: a result has the code of its place in a list, and an unknown code counts as no response', async () => {
  const move = { topicId: NO_UUID, id: Buffer.from('a'), dueAt: 0 }
  const resultOf = async (code: number) =>
    (await peersWith(Buffer.from([code, 0])).ask(2, messages.moveScheduledJob, move))?.result
  assert.deepEqual(await Promise.all([0, 1, 2, 3, 4].map(resultOf)), [
    'moved',
    'missing',
    'unknown',
    'changed',
    undefined,
  ])
})

test('peers: the session with a node is closed once for each time that it is fenced', async () => {
  let closes = 0
  const session = { request: async () => ({ status: 404 }), close: () => closes++ }
  const peers = peersWith('', session)
  await peers.ask(2, messages.reserveGroup, RESERVE)
  const counts = []
  for (const isFenced of [false, true, true, false, true]) {
    peers.dropFenced(() => isFenced)
    await Promise.resolve()
    counts.push(closes)
  }
  assert.deepEqual(counts, [0, 1, 1, 1, 2])
})

test('peers: a request gives up on a slow dial, which goes on for the next one, and ends when the node is fenced or this one stops', async () => {
  const clock = new FakeClock()
  const dials: any[] = []
  const closed: string[] = []
  const dial = (_url: string, _hello: object, events: any) => {
    dials.push(events)
    return { close: (reason: string) => closed.push(reason) }
  }
  const peers = new Peers({
    clock,
    dialer: { dial },
    requestsMax: 1,
    supports: () => true,
    hello: () => ({ brokerId: 1 }),
    url: () => '',
  } as any)
  const askInVain = async (brokerId: number): Promise<void> => {
    const asked = peers.ask(brokerId, messages.reserveGroup, RESERVE)
    await new Promise(setImmediate)
    await clock.pass(2_000)
    assert.equal(await asked, null)
  }
  await askInVain(2)
  await askInVain(2)
  assert.deepEqual([dials.length, closed], [1, []])
  dials[0].opened({
    request: async () => ({ status: 200, body: Buffer.from('{"response":{"isNew":true}}') }),
    close: () => {},
  })
  assert.deepEqual(await peers.ask(2, messages.reserveGroup, RESERVE), { isNew: true })

  await askInVain(3)
  peers.dropFenced(brokerId => brokerId === 3)
  assert.deepEqual(closed.splice(0), ['the node is fenced'])
  dials[1].closed()
  await askInVain(4)
  peers.stop('it stops')
  assert.deepEqual(closed, ['it stops'])
})
