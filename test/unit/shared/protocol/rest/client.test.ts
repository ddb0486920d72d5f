import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Sent } from 'dmq-wire/rest/client/call'
import { type RestAnswer, type RestRequest, requestOf } from 'dmq-wire/rest/request'
import { type ClientOptions, RestClient } from '../../../../../src/shared/protocol/rest/client/client.ts'
import * as routes from '../../../../../src/shared/protocol/rest/routes.ts'

type Reply = RestAnswer | Error

const READ = requestOf(routes.listTopics)
const WRITE = requestOf(routes.deleteTopic, { params: { name: 'orders' } })
const DONE: Reply = { status: 200, headers: {}, body: {} }

const broken = (code: string): Reply => Object.assign(new Error(code), { code })
const refusal = (status: number, code: string, headers = {}): Reply => ({
  status,
  headers,
  body: { error: { code, message: `it says ${code}` } },
})

/** The nodes a and b, which give their replies. All others do what they are asked. A pause takes no real time. */
function clientOf(replies: Readonly<Record<string, Reply>>, options: Partial<ClientOptions> = {}) {
  const sent: Sent[] = []
  const asked: string[] = []
  const send = async (request: Sent): Promise<RestAnswer> => {
    const node = new URL(request.url).host
    sent.push(request)
    asked.push(node)
    const reply = replies[node] ?? DONE
    if (reply instanceof Error) throw reply
    return reply
  }
  const base = { http: { send }, timeoutMs: 1_000, ...options }
  let now = 0
  const clock = {
    monotonic: () => now,
    timer(ms: number, callback: () => void): void {
      now += ms
      callback()
    },
  }
  const urls = ['http://a', 'http://b']
  const client = new RestClient(urls, { ...base, retry: { forMs: 250, clock } })
  return { client, withoutRetry: new RestClient(urls, base), sent, asked }
}

async function isRepeated(request: RestRequest, first: Reply): Promise<boolean> {
  const { client, asked } = clientOf({ a: first })
  await client.exchange(request).catch(() => {})
  return asked.length > 1
}

test('a request of which nothing was done goes to the next node', async () => {
  const replies = [
    broken('ECONNREFUSED'),
    broken('EPROTO'),
    refusal(503, 'NO_CONTROLLER'),
    refusal(429, 'QUOTA'),
  ]
  for (const reply of replies)
    for (const request of [READ, WRITE]) assert.equal(await isRepeated(request, reply), true)
})

test('a request whose outcome is unknown is repeated only if that is harmless', async () => {
  const plan = requestOf(routes.plan, { body: { action: 'lose-broker', brokerId: 101 } })
  for (const reply of [broken('ECONNRESET'), refusal(504, 'COMMIT_TIMEOUT'), refusal(502, 'GATEWAY')]) {
    assert.equal(await isRepeated(WRITE, reply), false)
    for (const request of [READ, plan, { ...WRITE, isIdempotent: true }])
      assert.equal(await isRepeated(request, reply), true)
  }
  await assert.rejects(clientOf({ a: broken('ECONNRESET') }).client.exchange(WRITE), {
    code: 'COMMIT_TIMEOUT',
    isOutcomeUnknown: true,
    message: /^http:\/\/a broke off without an answer \(ECONNRESET\): the outcome is unknown/,
  })
})

test('what another try cannot mend is not tried again', async () => {
  for (const reply of [refusal(404, 'UNKNOWN_TOPIC'), refusal(500, 'INTERNAL'), broken('CERT_HAS_EXPIRED')])
    assert.equal(await isRepeated(READ, reply), false)
})

test('when the time is over, the error of a node counts more than the silence of another', async () => {
  const { client, asked } = clientOf({ a: refusal(503, 'NO_CONTROLLER'), b: broken('ECONNREFUSED') })
  await assert.rejects(client.exchange(WRITE), {
    code: 'NO_CONTROLLER',
    message: 'it says NO_CONTROLLER (tried for 250 ms)',
  })
  assert.equal(asked.join(''), 'ababab')
})

test('the controller that a node names is asked first from then on', async () => {
  const follower = refusal(503, 'NOT_CONTROLLER', { 'x-controller-url': 'http://c' })
  const { client, asked } = clientOf({ a: follower, b: follower })
  await client.exchange(WRITE)
  await client.exchange(READ)
  assert.equal(asked.join(''), 'abcc')
})

test('a client that has its writes forwarded stays with its addresses, and without retries asks one for each call', async () => {
  const follower = refusal(503, 'NOT_CONTROLLER', { 'x-controller-url': 'http://c' })
  const { withoutRetry, asked, sent } = clientOf({ a: follower }, { prefersForward: true })
  await assert.rejects(withoutRetry.exchange(WRITE), { code: 'NOT_CONTROLLER', mayRetry: true })
  await withoutRetry.exchange(WRITE)
  assert.equal(asked.join(''), 'ab')
  assert.deepEqual(sent[1]!.headers, { prefer: 'forward' })
})

test('an error without the body of the contract is named by its status', async () => {
  for (const body of [null, '<html>', { error: 'no' }])
    await assert.rejects(clientOf({ a: { status: 403, headers: {}, body } }).client.exchange(READ), {
      code: 'HTTP_403',
      message: 'answered 403',
    })
})

test('a request has its caller, and a proof over its method, whole path and body', async () => {
  const prove: ClientOptions['prove'] = ({ method, path, body }) => `${method} ${path} ${body}`
  const { client, sent } = clientOf({}, { prove, onBehalfOf: { principal: 'User:ada' } })
  await client.call(routes.transferLeadership, { query: { timeoutMs: 5 }, body: { nodeId: 2 } })
  assert.equal(sent[0]!.headers?.authorization, 'POST /api/v1/raft/transfer?timeoutMs=5 {"nodeId":2}')
  assert.equal(sent[0]!.onBehalfOf, '{"principal":"User:ada"}')
})
