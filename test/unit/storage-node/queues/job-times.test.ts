import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { JobTimes, TimesByQueue } from '../../../../src/storage-node/queues/job-times.ts'
import { Grant, SharePartition } from '../../../../src/storage-node/queues/share-partition.ts'
import { ShareState } from '../../../../src/storage-node/queues/share-state.ts'
import { NO_SUSPECTS } from '../../../../src/storage-node/queues/suspects.ts'
import { FRESH, LOCK_MS } from './scene.ts'

function start() {
  const times = new JobTimes()
  const partition = new SharePartition(new ShareState(FRESH), shareRulesFrom({}), 0, undefined, times)
  const take = (now: number, sentAt: number): void => {
    partition.expireTimers(now)
    const owner = { name: 'w', isSession: false, lockMs: LOCK_MS, request: '', call: '', since: now }
    partition.acquire(0, 0, new Grant(owner, NO_SUSPECTS), now, sentAt)
  }
  const counted = () => ({
    waits: [times.waits.count, times.waits.sum],
    runs: [times.runs.count, times.runs.sum],
  })
  return { partition, take, counted }
}

test('job times: a job waits from its send, and then from the end of its backoff; each attempt runs from its lock', () => {
  const { partition, take, counted } = start()
  take(1_300, 1_000)
  partition.acknowledge(0, { type: 'renew' }, 1_320)
  partition.acknowledge(0, { type: 'release', delayMs: 5_000 }, 1_340)
  assert.deepEqual(counted(), { waits: [1, 300], runs: [1, 40] })
  take(6_347, 1_000)
  partition.acknowledge(0, { type: 'accept' }, 6_349)
  assert.deepEqual(counted(), { waits: [2, 307], runs: [2, 42] })
})

test('job times: an expired lock and a job that is given back add no run, and no second wait', () => {
  const { partition, take, counted } = start()
  take(1_300, 1_000)
  partition.acknowledge(0, { type: 'giveBack' }, 1_400)
  take(2_000, 1_000)
  take(2_000 + LOCK_MS, 1_000)
  assert.deepEqual(counted(), { waits: [1, 300], runs: [0, 0] })
})

test('job times: a record from a clock that is ahead has waited for 0 ms', () => {
  const { take, counted } = start()
  take(1_000, 9_000)
  assert.deepEqual(counted().waits, [1, 0])
})

test('job times: a node forgets the queues that it no longer leads', () => {
  const times = new TimesByQueue()
  const [kept] = ['kept', 'gone'].map(queue => times.of(queue))
  assert.deepEqual([...times.keep(queue => queue === 'kept')], [['kept', kept]])
})
