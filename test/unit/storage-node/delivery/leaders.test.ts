import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PeerClient, RETRY_TIMEOUT_MS } from '../../../../src/storage-node/broker/peer-client.ts'
import { Leaders } from '../../../../src/storage-node/delivery/workers/leaders.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

/** A node whose metadata have one partition. `leader` undefined: they do not have its topic. */
function node(leader: number | null | undefined, ask?: () => Promise<object>) {
  const [clock, known] = [new FakeClock(), { leader }]
  const image = {
    topicById: () => (known.leader === undefined ? undefined : { rows: [0] }),
    partition: () => known,
  }
  const client = new PeerClient({
    clock,
    requestsMax: 8,
    peers: { ask },
    clusterView: { image, serves: true },
  } as any)
  return { clock, known, client, leaders: new Leaders(client, {} as never) }
}

const ACCEPT = { topicId: 'id', partition: 0, offset: 0, stateEpoch: 0, lock: 1, type: 'accept' } as const
const ASKER = { group: 'g', topicId: 'id', worker: 'w' }

test('a node that is behind with its metadata does not say that the jobs of a new topic are lost', async () => {
  const { clock, known, leaders } = node(undefined, async () => ({ results: ['applied'] }))
  const lost = leaders.acknowledge('g', [ACCEPT])
  await clock.pass(500)
  known.leader = 1
  await clock.pass(500)
  assert.deepEqual(await lost, ['applied'])
})

test('the jobs of a topic that stays unknown are lost', async () => {
  const { clock, leaders } = node(undefined)
  const lost = leaders.acknowledge('g', [ACCEPT])
  await clock.pass(2_000)
  assert.deepEqual(await lost, ['lockLost'])
})

test('jobs that nobody has heard of are given back after a minute without a leader; a worker is not kept waiting so long', async t => {
  const asked = t.mock.fn(async () => ({ partitions: [0] }))
  const { clock, known, leaders } = node(null, asked)
  const [ofCall, ofWorker] = ['call', null].map(call => leaders.giveBack({ ...ASKER, call }, [0]))
  await clock.pass(RETRY_TIMEOUT_MS + 100)
  assert.equal(await ofWorker, 'unknown')
  await clock.pass(60_000)
  known.leader = 1
  await clock.pass(2_000)
  assert.deepEqual([await ofCall, asked.mock.callCount()], ['done', 1])
})

test('a node that stops gives up giving back', async () => {
  const { clock, client, leaders } = node(null)
  const given = leaders.giveBack({ ...ASKER, call: 'call' }, [0])
  client.stop()
  await clock.pass(0)
  assert.deepEqual([await given, clock.timers], ['unknown', 0])
})

test('retries back off, and a long outage is polled once a second', async () => {
  const { clock, client } = node(null)
  const times: number[] = []
  void client.retry(async () => (times.push(clock.monotonic()) ? 'unknown' : null), 20_000)
  for (let i = 0; i < 1_100; i++) await clock.pass(20)
  const gaps = times.slice(1).map((time, i) => time - times[i]!)
  assert.deepEqual([...new Set(gaps)], [20, 40, 80, 100, 1_000])
})
