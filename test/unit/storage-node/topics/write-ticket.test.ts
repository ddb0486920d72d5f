import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterKey } from '../../../../src/shared/io/cluster-key.ts'
import { firstProducerIdAt } from '../../../../src/shared/metadata/producer-id-ranges.ts'
import {
  type IdempotencyToken,
  idempotencyTokenText,
  ticketOf,
  useOf,
} from '../../../../src/storage-node/topics/write-ticket.ts'

const NOW = { partitions: 4, batchBytes: 1_000, topicTag: 'aaaaaaaa' }
const TICKET: IdempotencyToken = { ...NOW, producerId: firstProducerIdAt(Date.UTC(2027)), producerEpoch: 3 }

test('write ticket: reads back with its topic and its owner, and fits the limit of its parameter', () => {
  const key = new ClusterKey('a key')
  const longest = { ...TICKET, partitions: 1_000_000, batchBytes: 2 ** 31, producerEpoch: 32_766 }
  const text = idempotencyTokenText(longest, { principal: 'User:ada', key })
  assert.ok(text.length <= 100)
  assert.deepEqual(ticketOf(text, { principal: 'User:ada', key }), { ...longest, isOwn: true })
  assert.equal(ticketOf(text, { principal: 'User:bob', key }).isOwn, false)
})

test('write ticket: takes the form of 0.4, also with a producer id from after dmq recover', () => {
  for (const producerId of [7, 1_798_000_000_000_000])
    assert.deepEqual(ticketOf(`${producerId}.3.4.1000`, null), {
      ...TICKET,
      producerId,
      topicTag: null,
      isOwn: true,
    })
  assert.throws(() => ticketOf('9999999999999999.3.4.1000', null), { code: 'INVALID_REQUEST' })
})

const USES: [string, Partial<IdempotencyToken>, string, string][] = [
  ['the present facts', {}, 'write', 'write'],
  ['a topic that has grown', { partitions: 2 }, 'void', 'write'],
  ['growth that this node has not heard of', { partitions: 8 }, 'void', 'write'],
  ['a limit that was raised', { batchBytes: 500 }, 'void', 'write'],
  ['a limit that was lowered', { batchBytes: 2_000 }, 'void', 'skip'],
  ['a level before 18', { topicTag: null }, 'void', 'write'],
  ['another topic that fits', { topicTag: 'bbbbbbbb', partitions: 2 }, 'void', 'write'],
  ['another topic with more partitions', { topicTag: 'bbbbbbbb', partitions: 8 }, 'void', 'void'],
  ['another topic with larger batches', { topicTag: 'bbbbbbbb', batchBytes: 2_000 }, 'void', 'void'],
]
for (const [name, facts, first, repeat] of USES)
  test(`write ticket of ${name}: ${first} at the first attempt, ${repeat} at a repeat`, () => {
    const ticket = { ...TICKET, ...facts }
    assert.deepEqual([useOf(ticket, NOW, true), useOf(ticket, NOW, false)], [first, repeat])
  })
