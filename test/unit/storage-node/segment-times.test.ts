import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { SegmentTimes } from '../../../src/storage-node/tiers/segment-times.ts'
import { BucketUnavailable } from '../../../src/storage-node/tiers/tier-store.ts'

/** Three segments of ten offsets, whose records are from the times 100, 200 and 300. */
function scene() {
  const [first, second, last] = [1, 2, 3].map(number => ({
    from: 10 * (number - 1),
    to: 10 * number,
    latest: 100 * number,
    firstNumber: number,
    ref: { key: `${number}`, number },
  }))
  const world = { now: 0, requests: 0, isDown: false }
  const footer = async () => {
    world.requests += 1
    if (world.isDown) throw new BucketUnavailable('no answer')
    return { earlier: [first, second], span: last }
  }
  const times = new SegmentTimes({ footer } as any, { monotonic: () => world.now })
  const latestAt = async (offset: number) => {
    const latest = times.at({ start: 0, end: 30, last: last!.ref } as any, offset)?.latest ?? null
    await settled()
    return latest
  }
  return { world, latestAt }
}

test('segment times: a group that reads on finds the time of each next segment known, at one look-up for each', async () => {
  const { world, latestAt } = scene()
  const times = []
  for (const offset of [5, 5, 9, 10, 20, 29]) times.push(await latestAt(offset))
  assert.deepEqual([times, world.requests], [[null, 100, 100, 200, 300, 300], 3])
})

test('segment times: a bucket that fails is left alone for 15 s', async () => {
  const { world, latestAt } = scene()
  world.isDown = true
  await latestAt(25)
  Object.assign(world, { now: 14_999, isDown: false })
  assert.deepEqual([await latestAt(25), world.requests], [null, 1])
  world.now = 15_000
  assert.deepEqual([await latestAt(25), await latestAt(25)], [null, 300])
})
