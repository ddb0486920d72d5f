import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Overlap } from '../../../../../src/storage-node/jobs/store/overlap.ts'
import { FakeClock, settle } from '../../../metadata-node/consensus/fake-clock.ts'

function newOverlap() {
  const clock = new FakeClock()
  const overlap = new Overlap(clock)
  /** Returns whether the transaction overlaps, and what commits it. */
  const append = (jobs: number, workMs: number) => {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    overlap.begin()
    clock.now += workMs
    const commit = async (ms: number) => {
      clock.now += ms
      resolve(true)
      await settle()
    }
    return { overlaps: overlap.appended(jobs, () => promise), commit }
  }
  const run = async (commitMs: number, jobs = 64, workMs = 5) => {
    const { overlaps, commit } = append(jobs, workMs)
    await commit(commitMs)
    return overlaps
  }
  return { overlap, append, run }
}

test('overlap: only a large transaction ends early, and only if it has taken as long as a commit does', async () => {
  const { run } = newOverlap()
  assert.deepEqual(
    [await run(2), await run(2), await run(2, 15), await run(2, 16), await run(2, 64, 1)],
    [false, true, false, true, false],
  )
})

test('overlap: one slow commit does not end it, a slow disk does, and one quick commit brings it back', async () => {
  const { run } = newOverlap()
  await run(1)
  const seen = []
  for (const ms of [20, 20, 20, 20, 1, 1]) seen.push(await run(ms))
  assert.deepEqual(seen, [true, true, false, false, false, true])
})

test('overlap: a long transaction pauses only while the one before it waits for its commit', async () => {
  const { overlap, append, run } = newOverlap()
  const pauses = () => [7, 8, 9, 16].map(changes => overlap.pauseAfter(changes) !== null)
  await run(1)
  const { commit } = append(64, 5)
  assert.deepEqual(pauses(), [false, true, false, true])
  await commit(1)
  assert.deepEqual(pauses(), [false, false, false, false])
})
