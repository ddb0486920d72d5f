import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LossRehearsal } from '../../../src/metadata-node/loss-rehearsal.ts'

/** Stages a node with `partitionCount` partitions. `pauses`: the work that it does when it is idle. */
function stage(partitionCount: number) {
  const image = { partitionCount }
  const listeners: (() => void)[] = []
  const pauses: (() => void)[] = []
  const timer = (_: number, run: () => void) => {
    pauses.push(run)
    return { cancel: () => void pauses.splice(pauses.indexOf(run), 1) }
  }

  const replica = { image, onChange: (listener: () => void) => void listeners.push(listener) }
  const rehearsal = new LossRehearsal(replica as never, { timer })
  const setPartitionCount = (count: number): void => {
    image.partitionCount = count
    for (const listener of listeners) listener()
  }
  return { rehearsal, pauses, setPartitionCount }
}

test('a small cluster rehearses nothing', () => {
  const { pauses, setPartitionCount } = stage(0)
  setPartitionCount(99_999)
  assert.equal(pauses.length, 0)
})

test('a large one rehearses in pauses, once, whether it grew or was restored', () => {
  const { pauses, setPartitionCount } = stage(1_000_000)
  let rounds = 0
  for (; pauses.length > 0; rounds++) {
    pauses.shift()!()
    setPartitionCount(2_000_000)
  }
  assert(rounds > 1 && rounds < 20, `${rounds} rounds`)
  const grown = stage(10)
  grown.setPartitionCount(100_000)
  assert.equal(grown.pauses.length, 1)
})

test('a node that stops rehearses no further', () => {
  const { rehearsal, pauses, setPartitionCount } = stage(200_000)
  rehearsal.stop()
  setPartitionCount(300_000)
  assert.equal(pauses.length, 0)
})
