import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Quota } from '../../../../src/shared/metadata/quotas.ts'
import type { KafkaContext } from '../../../../src/storage-node/kafka-api/handler.ts'
import { KafkaApi } from '../../../../src/storage-node/kafka-api/kafka-api.ts'
import { Throttle } from '../../../../src/storage-node/kafka-api/throttle.ts'
import { OPEN_SECURITY } from '../../shared/security/scene.ts'

const QUOTAS: readonly Quota[] = [
  { clientId: null, limits: { producer_byte_rate: 1_000, request_percentage: 50 } },
]
const client = { user: 'ANONYMOUS', clientId: 'app' }

test('a client may write ten seconds of its quota at once, and waits for the rest', () => {
  const throttle = new Throttle()
  const write = (bytes: number, now: number) =>
    throttle.count({ producer_byte_rate: bytes }, client, QUOTAS, now)
  assert.deepEqual(
    [write(10_000, 0), write(500, 0), write(500, 0), write(500, 1_000), write(500, 2_000)],
    [0, 500, 1_000, 500, 0],
  )
  assert.equal(write(10_000, 100_000), 0)
})

test('clients with the same client id share a quota, others have their own', () => {
  const throttle = new Throttle()
  const usage = { producer_byte_rate: 10_000 }
  assert.equal(throttle.count(usage, client, QUOTAS, 0), 0)
  assert.equal(throttle.count(usage, { ...client }, QUOTAS, 0), 10_000)
  assert.equal(throttle.count(usage, { ...client, clientId: 'other' }, QUOTAS, 0), 0)
})

test('the longest wait of all limits counts, and none is longer than a minute', () => {
  const throttle = new Throttle()
  const percentOfSeconds = 525
  assert.equal(throttle.count({ request_percentage: percentOfSeconds }, client, QUOTAS, 0), 500)
  const both = { request_percentage: 0, producer_byte_rate: 1e9 }
  assert.equal(throttle.count(both, client, QUOTAS, 0), 60_000)
})

test('a member of a group that has taken very much time is heard again before its session is over', () => {
  const throttle = new Throttle()
  for (let now = 0; now < 5_000; now += 1_000)
    assert.equal(throttle.count({ request_percentage: 1e6 }, client, QUOTAS, now), 1_000)
})

test('a limit that was far too small holds nobody up once it is raised', () => {
  const throttle = new Throttle()
  const usage = { producer_byte_rate: 1e6 }
  const limited = (producer_byte_rate: number): Quota[] => [
    { clientId: null, limits: { producer_byte_rate } },
  ]
  assert.equal(throttle.count(usage, client, limited(1), 0), 60_000)
  assert.equal(throttle.count(usage, client, limited(1e6), 60_000), 0)
})

test('a client that is held up, and opens with a version that we lack, can read which ones there are', async () => {
  const answerWith = async (quotas: readonly Quota[]) => {
    let now = 0
    const broker = { clock: { monotonic: () => now++ }, clusterView: { image: { cluster: { quotas } } } }
    const api = new KafkaApi({ broker, security: OPEN_SECURITY } as unknown as KafkaContext, assert.ifError)
    let heldMs = 0
    const hold = (ms: number): void => {
      heldMs = ms
    }
    const apiVersions99 = Buffer.from('0012006300000001ffff', 'hex')
    const answer = await api.answer(apiVersions99, { host: 'here', listener: 'KAFKA', isOpen: true, hold })
    return { heldMs, answer: answer && Buffer.concat(answer as Buffer[]).toString('hex') }
  }
  const free = await answerWith([])
  const hosted = await answerWith([{ clientId: null, limits: { request_percentage: 1e-9 } }])
  assert.deepEqual([free.heldMs, hosted.heldMs], [0, 1_000])
  assert.equal(hosted.answer, free.answer)
})
