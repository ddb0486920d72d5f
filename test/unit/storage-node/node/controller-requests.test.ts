import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Transport } from 'dmq-wire/rest/client/call'
import { requestOf } from 'dmq-wire/rest/request'
import type { Caller } from 'dmq-wire/security/caller'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import * as routes from '../../../../src/shared/protocol/rest/routes.ts'
import { CHANGES_MAX } from '../../../../src/storage-node/node/client-changes.ts'
import { ControllerRequests } from '../../../../src/storage-node/node/controller-requests.ts'
import type { ControllerSession } from '../../../../src/storage-node/node/controller-session.ts'

test("changes: a node's own is made while those of its clients are at their limit", async () => {
  const http: Transport = {
    send: ({ onBehalfOf }) =>
      onBehalfOf === undefined
        ? Promise.resolve({ status: 201, headers: {}, body: {} })
        : new Promise(() => {}),
  }
  const place = () => ({ url: 'http://controller', broker: { brokerId: 1, brokerEpoch: 1 } })
  const controller = new ControllerRequests({
    http,
    place,
    clock: nodeClock,
    session: {} as ControllerSession,
  })
  const request = requestOf(routes.createTopic, {
    body: { topicName: 't', numPartitions: 1, replicationFactor: 1 },
  })
  const ofClient = { ...request, caller: { principal: 'User:app' } as Caller }
  for (let i = 0; i < CHANGES_MAX; i++) void controller.change(ofClient)

  assert.equal((await controller.change(ofClient)).failure?.code, 'OVERLOADED')
  assert.equal((await controller.change(request)).failure, null)
})
