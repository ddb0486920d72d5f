import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  MARKERS_VERSION,
  writeTxnMarkers,
} from '../../../../src/shared/protocol/kafka/apis/write-txn-markers.ts'
import { PeerRequest } from '../../../../src/storage-node/broker/peer-request.ts'
import type { Peers } from '../../../../src/storage-node/broker/peers.ts'

test('an answer that cannot be read is none, and throws nothing at who has asked', async () => {
  const request = new PeerRequest('markers', writeTxnMarkers, MARKERS_VERSION)
  const peers = { ask: async () => Buffer.from([9]) } as unknown as Peers
  assert.equal(await request.ask(peers, 2, { markers: [] }), null)
})
