import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiVersions } from '../../../../../src/shared/protocol/kafka/apis/api-versions.ts'
import { groupHeartbeat } from '../../../../../src/shared/protocol/kafka/apis/group-heartbeat.ts'
import {
  ClientConnection,
  ConnectionClosed,
  type FrameLink,
} from '../../../../../src/shared/protocol/kafka/client-connection.ts'
import {
  encodeRequest,
  encodeResponse,
  readRequest,
  readRequestHeader,
} from '../../../../../src/shared/protocol/kafka/headers.ts'
import { MalformedMessage, WireReader } from '../../../../../src/shared/protocol/kafka/wire-reader.ts'

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const linkOf = (ask: FrameLink['ask']): FrameLink => ({ isOpen: true, ask, close() {} })

test('headers: a request has tagged fields only in a flexible version, and its client id always has the old form', () => {
  const sender = { correlationId: 7, clientId: 'é' }
  assert.deepEqual(
    encodeRequest(groupHeartbeat, 0, { groupId: 'g' }, sender),
    hex('000c 0000 00000007 0002c3a9 000167 00000000 0000'),
  )
  assert.deepEqual(
    encodeRequest(groupHeartbeat, 4, { groupId: 'g' }, sender),
    hex('000c 0004 00000007 0002c3a9 00 0267 00000000 01 00 00'),
  )
})

test('headers: unknown tagged fields of a request are skipped', () => {
  const reader = new WireReader(hex('000c 0004 00000007 ffff 010502abcd 0267 00000000 01 00 00'))
  assert.deepEqual(readRequestHeader(reader), { key: 12, version: 4, correlationId: 7, clientId: null })
  assert.equal(readRequest(reader, groupHeartbeat, 4).groupId, 'g')
})

test('headers: a flexible response has tagged fields, except for ApiVersions', () => {
  const heartbeat = encodeResponse(groupHeartbeat, 4, { throttleTimeMs: 0, errorCode: 27 }, 7)
  assert.deepEqual(Buffer.concat(heartbeat as Buffer[]), hex('0000000c 00000007 00 00000000 001b 00'))
  const versions = encodeResponse(apiVersions, 3, { ...apiVersions.blank, errorCode: 35 }, 7)
  assert.deepEqual(Buffer.concat(versions as Buffer[]), hex('0000000c 00000007 0023 01 00000000 00'))
})

test('client connection: bytes behind a response are an error only if it is strict', async () => {
  const link = linkOf(async () => hex('00000001 001b ff'))
  assert.equal((await new ClientConnection(link).ask(groupHeartbeat, 0, {})).errorCode, 27)
  await assert.rejects(
    new ClientConnection(link, { isStrict: true }).ask(groupHeartbeat, 0, {}),
    MalformedMessage,
  )
})

test('client connection: rejects with ConnectionClosed when the link ends, and gives its error as the cause', async () => {
  await assert.rejects(
    new ClientConnection(linkOf(async () => null)).ask(groupHeartbeat, 0, {}),
    ConnectionClosed,
  )
  const cause = new Error('it is silent')
  await assert.rejects(new ClientConnection(linkOf(() => Promise.reject(cause))).ask(groupHeartbeat, 0, {}), {
    name: 'ConnectionClosed',
    cause,
  })
})
