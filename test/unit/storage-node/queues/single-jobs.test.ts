import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copiedJobsOf } from '../../../../src/storage-node/queues/copied-jobs.ts'
import { REMOVED_MAX, UNFINISHED_MAX } from '../../../../src/storage-node/queues/share-partition.ts'
import { LETTERS, LOCK_MS, Scene } from './scene.ts'

test('a retry ends a backoff, and keeps the count of attempts', () => {
  const scene = new Scene(1)
  scene.take('w')
  scene.say('w', 0, 'release', { delayMs: 60_000 })
  scene.partition.retryNow(0)
  assert.deepEqual([scene.take('w'), scene.job(0).deliveryCount], [[0], 2])
})

test('a running job that is removed loses its next renewal, keeps its key until then, and gets no dead letter', () => {
  const scene = new Scene(3, { ...LETTERS, 'dmq.share.order': 'key' })
  scene.keys = [1, 1, 1]
  scene.take('w', 3)
  scene.partition.remove(0)
  scene.failOver()
  assert.deepEqual(
    copiedJobsOf(scene.partition.state).map(({ first }) => first),
    [1],
  )
  assert.deepEqual([scene.say('w', 0, 'renew'), scene.take('w')], [false, []])
  scene.say('w', 0, 'reject')
  assert.deepEqual([scene.take('w'), scene.partition.dead.size], [[1], 0])
  scene.partition.remove(1)
  scene.now += LOCK_MS
  assert.deepEqual(scene.take('w'), [2])
})

test('a job that is removed before it is met is passed over, by the next leader too, and counts as no lag and no loss', () => {
  const scene = new Scene(6)
  for (const offset of [4, 1, 1]) scene.partition.remove(offset)
  scene.failOver()
  assert.deepEqual(
    [scene.partition.state.lagAt(6), scene.partition.isFinished(4), scene.partition.isFinished(3)],
    [4, true, false],
  )
  assert.deepEqual(scene.take('w', 2), [0, 2])
  scene.partition.skip(3, 6, true)
  const { removed, deleted } = scene.partition.state.progress
  assert.deepEqual([removed, deleted], [[], 2])
})

test('a truncation forgets the removals behind it', () => {
  const scene = new Scene(6)
  for (const offset of [1, 4]) scene.partition.remove(offset)
  scene.failOver(3)
  assert.deepEqual(scene.take('w', 9), [0, 2, 3, 4, 5])
})

test('beyond the limit of removed jobs, those before them are met; if they cannot be, the removal is refused and nothing is forgotten', () => {
  const removeMany = (scene: Scene, first: number) =>
    Array.from({ length: REMOVED_MAX + 1 }, (_, i) => scene.partition.remove(first + i)).at(-1)
  const near = new Scene(2_000)
  assert.equal(removeMany(near, 3), 'removed')
  assert.deepEqual(near.take('w', 4), [0, 1, 2, 1_004])

  for (const [scene, first] of [
    [new Scene(200_000), UNFINISHED_MAX + 1],
    [new Scene(2_000, { 'dmq.share.order': 'key' }), 3],
  ] as const) {
    assert.equal(removeMany(scene, first), 'tooMany')
    assert.equal(scene.partition.state.progress.removed.length, REMOVED_MAX)
  }
})

test('a dead job is finished until it is redriven; accepted jobs and failed attempts are counted', () => {
  const scene = new Scene(2, LETTERS)
  scene.take('w', 2)
  assert.equal(scene.partition.isFinished(0), false)
  scene.say('w', 0, 'reject')
  scene.say('w', 1, 'accept')
  scene.partition.archive(0)
  assert.equal(scene.partition.isFinished(0), true)
  scene.partition.reopen(0, 0)
  scene.failOver()
  const { finished, failed } = scene.partition.state.progress
  assert.deepEqual([scene.partition.isFinished(0), finished, failed], [false, 1, 1])
})
