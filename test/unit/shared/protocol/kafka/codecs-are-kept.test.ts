import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Field, i32, text } from '../../../../../src/shared/protocol/kafka/fields.ts'
import { assignedPartitions, writeAssignment } from '../../../../../src/shared/protocol/kafka/subscription.ts'
import { Versioned } from '../../../../../src/shared/protocol/kafka/versioned.ts'

test('records of internal topics compile each version once', t => {
  const record = new Versioned({ name: text, epoch: i32.since(1).or(-1) }, 1)
  const written = [0, 1].map(version => record.write(version, { name: 'a', epoch: 7 }))
  const codec = t.mock.method(Field.prototype, 'codec')
  assert.deepEqual(record.read(written[0]!), { name: 'a', epoch: -1 })
  assert.deepEqual(record.read(written[1]!), { name: 'a', epoch: 7 })
  assert.equal(record.write(1, { name: 'b', epoch: 8 }).toString('hex'), '000102620000000800')
  assert.equal(codec.mock.callCount(), 0)
})

test('an assignment is read and written without compiling', t => {
  const codec = t.mock.method(Field.prototype, 'codec')
  const partitions = [{ topic: 'orders', partitions: [0, 2] }]
  assert.deepEqual(assignedPartitions(writeAssignment(partitions)), partitions)
  assert.equal(codec.mock.callCount(), 0)
})
