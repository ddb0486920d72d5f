import assert from 'node:assert/strict'
import { test } from 'node:test'
import { range, type Subscriber } from '../../../../../src/storage-node/groups/consumer/assignors.ts'
import {
  areSame,
  common,
  countOf,
  NO_PARTITIONS,
  type Partitions,
} from '../../../../../src/storage-node/groups/consumer/partitions.ts'
import { uniform } from '../../../../../src/storage-node/groups/consumer/uniform.ts'
import fc from '../../../../harness/fast-check.ts'
import { textOf } from './model-client.ts'

const TOPICS = { t: 5, u: 1, v: 7, w: 3 }

function subscriber(id: string, names: readonly (keyof typeof TOPICS)[], before = NO_PARTITIONS): Subscriber {
  return { id, topics: new Map(names.map(name => [name, TOPICS[name]])), before }
}

function texts(shares: ReadonlyMap<string, Partitions>): Record<string, string> {
  return Object.fromEntries(Array.from(shares, ([id, share]) => [id, textOf(share)]))
}

test('range gives neighbouring partitions, the same ones of topics that are alike', () => {
  const shares = range([subscriber('a', ['t', 'v']), subscriber('b', ['t', 'v']), subscriber('c', ['v'])])
  assert.deepEqual(texts(shares), { a: 't 0 1 2, v 0 1 2', b: 't 3 4, v 3 4', c: 'v 5 6' })
  assert.deepEqual(texts(range([subscriber('a', ['u']), subscriber('b', ['u'])])), { a: 'u 0', b: 'nothing' })
})

const subscribers = fc
  .array(fc.subarray(Object.keys(TOPICS) as (keyof typeof TOPICS)[]), { minLength: 1, maxLength: 6 })
  .map(lists => lists.map((names, i) => subscriber(`member ${i}`, names)))

test('every partition that somebody wants has one reader, who wants it', async () => {
  await fc.assert(
    fc.property(subscribers, fc.constantFrom(range, uniform), (all, assignor) => {
      const shares = assignor(all)
      for (const { id, topics } of all)
        assert.ok([...shares.get(id)!.keys()].every(topicId => topics.has(topicId)))
      const wanted = new Map(all.flatMap(({ topics }) => [...topics]))
      for (const [topicId, size] of wanted) {
        const given = [...shares.values()].flatMap(share => [...(share.get(topicId) ?? [])])
        assert.deepEqual(
          given.toSorted(),
          Array.from({ length: size }, (_, i) => i),
        )
      }
    }),
  )
})

test('uniform gives everybody as many, and moves no more than that takes', async () => {
  const names = ['t', 'u', 'v', 'w'] as const
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 12 }), (before, after) => {
      const all = (count: number, shares?: ReadonlyMap<string, Partitions>) =>
        Array.from({ length: count }, (_, i) => subscriber(`${i}`, names, shares?.get(`${i}`)))
      const first = uniform(all(before))
      const second = uniform(all(after, first))
      const counts = Array.from(second.values(), countOf)
      assert.ok(Math.max(...counts) - Math.min(...counts) <= 1)

      // Members with more than a fair share give up only the surplus.
      const fair = Math.ceil(16 / after)
      for (const [id, share] of second) {
        const had = first.get(id) ?? NO_PARTITIONS
        assert.ok(countOf(common(share, had)) >= Math.min(countOf(had), Math.floor(16 / after)))
        if (countOf(had) <= fair && before === after) assert.ok(areSame(share, had))
      }
    }),
  )
})
