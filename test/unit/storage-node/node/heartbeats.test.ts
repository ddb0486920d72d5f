import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clockAheadAfter } from '../../../../src/storage-node/node/clock-ahead.ts'
import type { ControllerSession } from '../../../../src/storage-node/node/controller-session.ts'
import { MetadataCopy } from '../../../../src/storage-node/node/copy/metadata-copy.ts'
import type { BrokerEvents } from '../../../../src/storage-node/node/events.ts'
import { Heartbeats } from '../../../../src/storage-node/node/heartbeats.ts'
import { BrokerMeasures } from '../../../../src/storage-node/node/measures.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

/** `beat` resolves with the node's figure after a heartbeat whose request and answer have taken so long. */
function nodeAndController() {
  const clock = new FakeClock()
  let delays = { requestMs: 0, answerMs: 0 }
  async function send() {
    await clock.pass(delays.requestMs)
    const timestamp = clock.epoch() - clock.aheadMs
    await clock.pass(delays.answerMs)
    return { status: 200, body: { brokerStatus: 'ONLINE', currentVersion: 0, instructions: [], timestamp } }
  }
  const heartbeats = new Heartbeats(101, {
    copy: new MetadataCopy(),
    session: { send } as unknown as ControllerSession,
    clock,
    events: { status() {} } as unknown as BrokerEvents,
    measures: new BrokerMeasures(),
  })
  async function beat(requestMs = 0, answerMs = 0): Promise<number> {
    delays = { requestMs, answerMs }
    await heartbeats.beat('http://m1:9091', { brokerEpoch: 7, pairedMetadataServiceId: null })
    return heartbeats.clockAheadMs
  }
  return { clock, beat }
}

test('a node knows how far its clock is ahead of the controller, and does not count one that is behind', async () => {
  const { clock, beat } = nodeAndController()
  for (const [aheadMs, counted] of [
    [400_000, 400_000],
    [-400_000, 0],
  ] as const) {
    clock.aheadMs = aheadMs
    assert.equal(await beat(), counted)
  }
})

test('a slow heartbeat is not taken for a clock that is ahead', async () => {
  const { beat } = nodeAndController()
  assert.deepEqual([await beat(0, 900), await beat(900, 0), await beat(2, 3)], [0, 0, 0])
})

test('nor is a date that turns to the next millisecond during a quick one', () => {
  assert.equal(clockAheadAfter(0, { differenceMs: 1, roundTripMs: 0.2 }), 0)
})

test('a clock that is ahead counts by what the quickest request has proved, until an answer proves less', async () => {
  const { clock, beat } = nodeAndController()
  clock.aheadMs = 5_000
  assert.deepEqual([await beat(700, 300), await beat(2, 900), await beat(900, 3)], [4_300, 4_998, 4_998])
  clock.aheadMs = 100
  assert.equal(await beat(2, 3), 103)
})
