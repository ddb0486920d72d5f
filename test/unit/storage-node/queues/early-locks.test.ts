import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Scene } from './scene.ts'

/** Offset 0 is committed and runs. Offset 1 is locked before it is committed. */
function withEarlyLock(): Scene {
  const scene = new Scene(2)
  scene.failOver()
  assert.deepEqual([scene.take('running'), scene.take('early')], [[0], [1]])
  scene.partition.noteCommitted(1, scene.partition.state.progress.nextEpoch)
  return scene
}

test('a clean election that cuts a locked record voids no other receipt, and costs the next record at its offset nothing', () => {
  const scene = withEarlyLock()
  scene.now += 1
  scene.failOver(1)
  assert.deepEqual(scene.take('next'), [1])
  assert.equal(scene.job(1).deliveryCount, 1)
  assert.equal(scene.say('early', 1, 'accept'), false)
  assert.equal(scene.say('running', 0, 'accept'), true)
  assert.equal(scene.job(1).owner.name, 'next')
})

test('an election that cuts a committed record still voids all receipts', () => {
  const scene = withEarlyLock()
  scene.partition.noteCommitted(2, scene.partition.state.progress.nextEpoch)
  scene.failOver(1)
  assert.equal(scene.say('running', 0, 'accept'), false)
})

test('a leader that has the locked record keeps its epoch in the state until it is committed', () => {
  const scene = withEarlyLock()
  const epochOfRecord = scene.partition.state.progress.nextEpoch
  scene.failOver(2)
  const stored = () => [scene.partition.state.progress.nextEpoch, scene.partition.state.progress.uncommitted]
  assert.deepEqual(stored(), [epochOfRecord, 1])
  scene.partition.noteCommitted(2, epochOfRecord + 1)
  assert.deepEqual(stored(), [epochOfRecord + 1, 0])
})

test('nothing is locked early beside a job that was given back, in a paused queue, or where keys matter', () => {
  assert.equal(new Scene(0).partition.earlyOffer(3), 3)
  assert.equal(new Scene(0, { 'dmq.share.order': 'key' }).partition.earlyOffer(3), 0)
  assert.equal(new Scene(0, { 'dmq.share.paused': 'true' }).partition.earlyOffer(3), 0)
  const scene = withEarlyLock()
  scene.say('early', 1, 'giveBack')
  assert.equal(scene.partition.earlyOffer(3), 0)
})
