import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Cursor,
  cut,
  grown,
  inOtherTopic,
  isPurgeOf,
  lanesOf,
  moved,
  neededFrom,
  purged,
  rangeOf,
  replayOf,
  runIdAt,
  started,
  withGates,
  withoutPassedPurges,
  withReplay,
} from '../../../../../src/storage-node/jobs/subscription/cursor.ts'
import fc from '../../../../harness/fast-check.ts'

const NOW = 36 ** 2
const at = (...next: number[]) => started(undefined, 'from', { topicId: 't', lineage: 't' }, next, NOW)
const lane = (partition: number, replay: number | null = null) => ({ partition, replay })
const readTo = (cursor: Cursor, partition: number, next: number, replay: number | null = null) =>
  moved(cursor, [{ partition, replay, next, epoch: 1 }])
const replayed = (cursor: Cursor, from: number[], to: number[] = []) =>
  withReplay(cursor, replayOf(cursor, from, to, NOW), { id: 'request', events: 3 })

test('the first job of an event has its position for a run id, and a replay adds its generation', () => {
  const cursor = replayed(at(20), [17])
  assert.deepEqual([runIdAt(cursor, lane(0), 20), runIdAt(cursor, lane(0, NOW), 17)], ['0-20', '0-17@100'])
})

test('a replay ends at the cursor, holds retention back, and is dropped when it is read', () => {
  const cursor = replayed(at(20, 5), [17, 9], [99, 99])
  assert.deepEqual(lanesOf(cursor, true), [lane(0, NOW)])
  assert.deepEqual(rangeOf(cursor, lane(0, NOW)), { next: 17, end: 20 })
  assert.deepEqual(neededFrom(cursor), [17, 5])
  const done = readTo(cursor, 0, 20, NOW)
  assert.deepEqual(
    [done.replays, neededFrom(done), done.requests],
    [[], [20, 5], [{ id: 'request', events: 3 }]],
  )
})

test('a new partition is read when the old ones have reached their ends of that time', () => {
  const cursor = grown(at(2, 4), 3, [[5, 4]])
  assert.deepEqual(lanesOf(cursor, false), [lane(0)])
  assert.deepEqual(rangeOf(cursor, lane(0)), { next: 2, end: 5 })
  assert.deepEqual(lanesOf(readTo(cursor, 0, 5), false), [lane(0), lane(1), lane(2)])
})

test('a purge with a filter holds for the events and replays before it, and for no later ones', () => {
  const filter = { key: 'k' }
  const cursor = replayed(purged(replayed(at(5), [0]), [8], filter), [0])
  const hits = (replay: number | null, offset: number) =>
    Number(isPurgeOf(cursor.purges[0]!, lane(0, replay), offset))
  assert.deepEqual([hits(null, 7), hits(null, 8), hits(NOW, 1), hits(NOW + 1, 1)], [1, 0, 1, 0])
  const passed = readTo(readTo(cursor, 0, 8), 0, 5, NOW)
  const kept = (own: typeof cursor, isAwaited: boolean) =>
    withoutPassedPurges(own, () => isAwaited).purges.length
  assert.deepEqual([kept(cursor, false), kept(passed, false), kept(passed, true)], [1, 0, 1])
})

test('a purge without a filter skips all that is unread, and forgets what was lost', () => {
  const lossy = moved(replayed(at(5), [0]), [{ ...lane(0), next: 7, epoch: 1, isLost: true }])
  assert.deepEqual(lossy.lost, [2])
  assert.partialDeepStrictEqual(purged(lossy, [9], undefined), { next: [9], lost: [0] })
  assert.deepEqual(purged(lossy, [9], undefined).replays, [])
})

test('a cut takes the ends of purges, replays and gates back with the cursor', () => {
  const before = grown(purged(replayed(at(10, 0), [0, 0]), [15, 3], { key: 'k' }), 3, [[20, 3]])
  const { next, purges, replays, gates } = cut(before, 0, 4, 0, NOW)
  assert.deepEqual([next, purges[0]!.ends, replays[0]!.ends, gates], [[4, 0, 0], [4, 3], [4, 0], [[4, 3]]])
})

test('a restored topic is read on, and one that was made again from its start', () => {
  assert.deepEqual(inOtherTopic(at(7), { topicId: 'new', lineage: 't' }, 1, [9], NOW).next, [7])
  assert.deepEqual(inOtherTopic(at(7), { topicId: 'new', lineage: 'new' }, 2, [], NOW).next, [0, 0])
})

test('in a topic that is restored to an earlier moment, the cursor and its purges go back to its ends', () => {
  const before = purged(at(7, 2, 4), [9, 8, 4], { key: 'k' })
  const after = inOtherTopic(before, { topicId: 'new', lineage: 't' }, 2, [5, 3], NOW)
  assert.deepEqual(
    [after.next, after.purges[0]!.ends],
    [
      [5, 2],
      [5, 3, 0],
    ],
  )
  assert.deepEqual([runIdAt(after, lane(0), 6) === '0-6', runIdAt(after, lane(1), 2)], [false, '1-2'])
})

test('behind the ends of a restored topic no run id of the undone time comes again, and before them each stays', () => {
  const restored = (cursor: Cursor, topicId: string, end: number, now: number) =>
    inOtherTopic(cursor, { topicId, lineage: 't' }, 1, [end], now)
  const idsOf = (cursor: Cursor) => [6, 7, 9].map(offset => runIdAt(cursor, lane(0), offset))
  const once = restored(at(5), 'second', 7, NOW)
  assert.deepEqual(idsOf(once), ['0-6', '0-7@100', '0-9@100'])
  assert.deepEqual(idsOf(restored(once, 'third', 9, NOW + 1)), ['0-6', '0-7@100', '0-9@101'])
  const madeAgain = inOtherTopic(once, { topicId: 'new', lineage: 'new' }, 1, [], NOW + 2)
  assert.deepEqual(idsOf(madeAgain), ['0-6@102', '0-7@102', '0-9@102'])
})

test('a cursor that has passed a growth without order knows that it lacks gates, until it gets them', () => {
  const unordered = grown(at(2, 4), 3, null)
  assert.deepEqual([unordered.lacksGates, lanesOf(unordered, false).length], [true, 3])
  const ordered = withGates(unordered, [[5, 4, 0]])
  assert.deepEqual([ordered.lacksGates, lanesOf(ordered, false)], [undefined, [lane(0)]])
})

test('only a cut moves the cursor back', () => {
  assert.throws(() => readTo(at(7), 0, 6), /only a cut/)
})

test('no run id is given twice, through reads, cuts, replays and new topics, while the clock stands still', async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom('read', 'read', 'cut', 'replay', 'topic'), fc.nat(5)))
  await fc.assert(
    fc.property(steps, all => {
      let cursor = at(0)
      const runIds: string[] = []
      const read = (replay: number | null, count: number) => {
        const { next } = rangeOf(cursor, lane(0, replay))!
        for (let i = 0; i < count; i++) runIds.push(runIdAt(cursor, lane(0, replay), next + i))
        cursor = readTo(cursor, 0, next + count, replay)
      }
      for (const [i, [step, count]] of all.entries()) {
        const back = Math.max(0, cursor.next[0]! - count - 1)
        if (step === 'read') read(null, count)
        else if (step === 'topic')
          cursor = inOtherTopic(cursor, { topicId: `${i}`, lineage: `${i}` }, 1, [], NOW)
        else if (cursor.next[0] === 0) continue
        else if (step === 'cut') cursor = cut(cursor, 0, back, 0, NOW)
        else {
          cursor = replayed(cursor, [back])
          read(cursor.lastGeneration, cursor.next[0]! - back)
        }
      }
      assert.equal(new Set(runIds).size, runIds.length)
    }),
  )
})
