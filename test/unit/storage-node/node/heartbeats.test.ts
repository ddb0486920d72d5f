import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ControllerSession } from '../../../../src/storage-node/node/controller-session.ts'
import { MetadataCopy } from '../../../../src/storage-node/node/copy/metadata-copy.ts'
import type { BrokerEvents } from '../../../../src/storage-node/node/events.ts'
import { Heartbeats } from '../../../../src/storage-node/node/heartbeats.ts'
import { BrokerMeasures } from '../../../../src/storage-node/node/measures.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

test('a node knows how far its clock is ahead of the controller, and does not count one that is behind', async () => {
  const clock = new FakeClock()
  const right = clock.epoch()
  const heartbeatAnswer = { brokerStatus: 'ONLINE', currentVersion: 0, instructions: [], timestamp: right }
  const heartbeats = new Heartbeats(101, {
    copy: new MetadataCopy(),
    session: { send: async () => ({ status: 200, body: heartbeatAnswer }) } as unknown as ControllerSession,
    clock,
    events: { status() {} } as unknown as BrokerEvents,
    measures: new BrokerMeasures(),
  })
  for (const [aheadMs, counted] of [
    [400_000, 400_000],
    [-400_000, 0],
  ] as const) {
    clock.aheadMs = aheadMs
    await heartbeats.beat('http://m1:9091', { brokerEpoch: 7, pairedMetadataServiceId: null })
    assert.equal(heartbeats.clockAheadMs, counted)
  }
})
