// A node whose turns take longer than the usual limits of a dial still lets its peers in.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { ClusterKey } from '../../../../src/shared/io/cluster-key.ts'
import {
  CONTROLLER_SESSION,
  REPLICATION_SESSION,
  type Session,
  type SessionKind,
} from '../../../../src/shared/io/session.ts'
import { SessionNetwork } from '../../../../src/shared/io/session-network.ts'
import { type Dial, nodeDialer } from '../../../../src/shared/io/tls/node-dialer.ts'

const KEY = new ClusterKey('one key of sufficient length')
const HELLO = { brokerId: 101, brokerEpoch: 1, incarnationId: 'process 1' }
const LONG_TURN_MS = 2_200
const respond = async () => ({ status: 200, body: [] })

/** Resolves with a session to a node that looks at a new connection only after `delayMs`. Rejects with why there is none. */
async function sessionWith(
  t: TestContext,
  kind: SessionKind,
  delayMs: number,
  dial: Dial | null = null,
): Promise<Session> {
  const server = createServer().on('upgrade', (incoming, socket, head) => {
    socket.on('error', () => {})
    const events = { refusal: () => null, proven: () => ({ respond, closed: () => {} }) }
    const timer = setTimeout(
      () => new SessionNetwork(KEY, kind).accept(incoming, socket as Socket, head, events),
      delayMs,
    )
    t.after(() => {
      clearTimeout(timer)
      socket.destroy()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return new Promise((opened, reject) => {
    new SessionNetwork(KEY, kind, dial).dial(url, HELLO, {
      respond,
      opened,
      closed: why => reject(new Error(why)),
    })
  })
}

test('sessions: a follower waits for a busy leader, also with TLS, and nobody waits for a silent controller', async t => {
  let patience: number | undefined
  const secure: Dial = async (address, _, patienceMs) => {
    patience = patienceMs
    const socket = connect(address)
    return once(socket, 'connect').then(() => socket)
  }
  await Promise.all([
    sessionWith(t, REPLICATION_SESSION, LONG_TURN_MS),
    sessionWith(t, REPLICATION_SESSION, LONG_TURN_MS, secure),
    assert.rejects(sessionWith(t, CONTROLLER_SESSION, 600_000), /no answer in 2000 ms/),
  ])
  assert.equal(patience, REPLICATION_SESSION.answerMs)
})

test('sessions: a proof that has arrived during a long turn counts', async t => {
  const session = await sessionWith(t, REPLICATION_SESSION, 0)
  await new Promise(setImmediate)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LONG_TURN_MS)
  assert.equal((await session.request('any', Buffer.alloc(0), 600_000)).status, 200)
})

test('TLS: a patient dial gives the handshake its time', async t => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const server = createTcpServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  const dial = nodeDialer({ certificates: { current: { options: {} } }, mayBePlain: () => false } as any)
  const dialling = dial(
    { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    { kind: 'storage' },
    90_000,
  )
  const [socket] = await once(server, 'connection')
  t.after(() => socket.destroy())
  await once(socket, 'data')
  t.mock.timers.tick(90_000)
  await assert.rejects(dialling, /no connection in 90000 ms/)
})
