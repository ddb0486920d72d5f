import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Leaders, PATIENCE_MS } from '../../../../src/storage-node/delivery/workers/leaders.ts'
import {
  ACKNOWLEDGE,
  ACKNOWLEDGED,
  GIVE_BACK,
} from '../../../../src/storage-node/delivery/workers/messages.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

/** A node whose metadata have one partition. `leader` undefined: they do not have its topic. */
function node(leader: number | null | undefined) {
  const [clock, known] = [new FakeClock(), { leader }]
  const image = {
    topicById: () => (known.leader === undefined ? undefined : { rows: [0] }),
    partition: () => known,
  }
  return {
    clock,
    known,
    leaders: new Leaders({ clock, limits: { peerRequestsMax: 8 }, place: { image, serves: true } } as any),
  }
}

const ACCEPT = { topicId: 'id', partition: 0, offset: 0, stateEpoch: 0, lock: 1, type: 'accept' } as const
const ASKER = { group: 'g', topicId: 'id', worker: 'w' }

test('a node that is behind with its metadata does not say that the jobs of a new topic are lost', async t => {
  t.mock.method(ACKNOWLEDGE, 'ask', async () => ({ results: [ACKNOWLEDGED.done] }))
  const { clock, known, leaders } = node(undefined)
  const lost = leaders.acknowledge('g', [ACCEPT])
  await clock.pass(500)
  known.leader = 1
  await clock.pass(500)
  assert.deepEqual(await lost, [false])
})

test('the jobs of a topic that stays unknown are lost', async () => {
  const { clock, leaders } = node(undefined)
  const lost = leaders.acknowledge('g', [ACCEPT])
  await clock.pass(2_000)
  assert.deepEqual(await lost, [true])
})

test('jobs that nobody has heard of are given back after a minute without a leader; a worker is not kept waiting so long', async t => {
  const asked = t.mock.method(GIVE_BACK, 'ask', async () => ({ partitions: [0] }))
  const { clock, known, leaders } = node(null)
  const [ofCall, ofWorker] = ['call', null].map(call => leaders.giveBack({ ...ASKER, call }, [0]))
  await clock.pass(PATIENCE_MS)
  assert.equal(await ofWorker, false)
  await clock.pass(60_000)
  known.leader = 1
  await clock.pass(2_000)
  assert.deepEqual([await ofCall, asked.mock.callCount()], [true, 1])
})

test('a node that stops gives up giving back', async () => {
  const { clock, leaders } = node(null)
  const given = leaders.giveBack({ ...ASKER, call: 'call' }, [0])
  leaders.stop()
  await clock.pass(0)
  assert.deepEqual([await given, clock.timers], [false, 0])
})
