import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { SecurityTable } from '../../../../../src/shared/security/security-table.ts'
import { ClusterTopics } from '../../../../../src/storage-node/coordinators/groups/cluster-topics.ts'
import {
  compiledPattern,
  TopicPattern,
} from '../../../../../src/storage-node/coordinators/groups/topic-pattern.ts'
import { FakeClock } from '../../../metadata-node/consensus/fake-clock.ts'

test('a pattern names all topics that match as a whole, internal ones too', () => {
  const pattern = new TopicPattern('orders-[0-9]{2}|.*s', new FakeClock())
  const names = ['__consumer_offsets', 'all', 'orders-12', 'orders-123', 'users']
  assert.deepEqual(pattern.matching(names), ['__consumer_offsets', 'orders-12', 'users'])
  assert.deepEqual(pattern.matching([...names, 'visits']), [
    '__consumer_offsets',
    'orders-12',
    'users',
    'visits',
  ])
})

test('a pattern that could keep everybody waiting is refused', () => {
  const names = Array.from({ length: 100 }, (_, i) => `topic-of-service-${i}`)
  for (const honest of ['.*', '^(a|b)+-v[0-9]{1,3}$', names.join('|')])
    assert.ok(compiledPattern(honest) !== null, honest)
  const costly = ['(', '(?=a)b', '(.?){1000}z', '((.?){49}){49}', '(.?){10}'.repeat(20), '.?'.repeat(3_000)]
  for (const one of costly) assert.equal(compiledPattern(one), null, one.slice(0, 20))
})

test('many names are looked at bit by bit', () => {
  const names = Array.from({ length: 30 }, (_, i) => `topic ${i}`)
  let now = 0
  const pattern = new TopicPattern('.*7', { monotonic: () => now++ })
  assert.deepEqual(pattern.matching(names), ['topic 7', 'topic 17'])
  assert.equal(pattern.isDone, false)
  assert.deepEqual(pattern.matching(names), ['topic 7', 'topic 17', 'topic 27'])
  assert.equal(pattern.isDone, true)
})

test('while the look at the names is unfinished, a group keeps the topics that it has', () => {
  const topicNames = Array.from({ length: 100 }, (_, i) => `topic ${i}`)
  const image: any = {
    topicNames,
    security: new SecurityTable(),
    topicById: (id: string) => ({ name: `topic ${id}` }),
  }
  let now = 0
  const topics = new ClusterTopics(() => image, { monotonic: () => now++, afterPending: setImmediate })
  assert.deepEqual(topics.matching('.*7', ['97', '98']), ['topic 7', 'topic 17', 'topic 97'])
})

test('pattern: once it is resolved it matches all its topics, however slow the machine is', async () => {
  const topicNames = Array.from({ length: 100 }, (_, i) => `topic ${i}`)
  const image: any = { topicNames, security: new SecurityTable() }
  let seconds = 0
  const afterPending = mock.fn(setImmediate)
  const topics = new ClusterTopics(() => image, { monotonic: () => 1_000 * seconds++, afterPending })
  await topics.resolvePattern('topic.*')
  assert.deepEqual(topics.matching('topic.*', []), topicNames)
  assert.equal(afterPending.mock.callCount(), 99, 'others are served between two looks')
})
