import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Sent } from 'dmq-wire/rest/client/call'
import type { Relayed } from 'dmq-wire/rest/route'
import { relay } from '../../../../src/metadata-node/rest-api/queues/relay.ts'
import * as routes from '../../../../src/shared/protocol/rest/routes.ts'

const SCHEDULE = 'emails.schedule'

/** Returns the request that a storage node gets for a call. Broker 1 coordinates the queues, and broker 2 leads the schedule. */
async function relayedFor(route: Relayed, call: object) {
  const image = {
    topic: (name: string) => ({ rows: [name === SCHEDULE ? 2 : 1] }),
    partition: (row: number) => ({ leader: row }),
    broker: (id: number) => ({ host: `broker-${id}`, port: 9 }),
  }
  const send = async ({ method, url, body, onBehalfOf }: Sent) => ({
    status: 200,
    body: [method, url, body, onBehalfOf],
  })
  return relay(route).handle(
    { metadata: { image }, http: { send } } as never,
    { caller: { user: 'ann' }, ...call } as never,
  )
}

test("a queue's route goes to its coordinator, with the name in the path and no field that the route does not know", async () => {
  const call = { params: { groupId: '-' }, query: { name: 'a b', other: '1' }, body: { id: 'j' } }
  assert.deepEqual(await relayedFor(routes.retryJob, call), [
    'POST',
    'http://broker-1:9/api/v1/storage/queues/a%20b/retry',
    '{"id":"j"}',
    '{"user":"ann"}',
  ])
})

test("a schedule's route goes to its leader, and `name` stays that of a repeating job", async () => {
  const call = { params: { topic: SCHEDULE }, query: { name: 'nightly' } }
  assert.deepEqual(await relayedFor(routes.relayedListRepeats, call), [
    'GET',
    `http://broker-2:9/api/v1/storage/schedules/${SCHEDULE}/repeats?name=nightly`,
    undefined,
    '{"user":"ann"}',
  ])
})
