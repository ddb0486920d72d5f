import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Affected,
  affectedBy,
  affectedTopics,
  TOPICS_NAMED,
  topicCount,
} from '../../../../src/shared/metadata/affected.ts'
import type { Command } from '../../../../src/shared/metadata/command.ts'
import { apply } from '../../../../src/shared/metadata/metadata.ts'
import { Machine, moved } from './machine.ts'

/** Applies the loss of a broker. Returns the rows that it touches, computed while the image is still as before. */
function lost(machine: Machine, brokerId: number): Affected {
  let affected: Affected | null = null
  const { image } = machine
  const command = { ...machine.status(brokerId, 'OFFLINE'), time: 1 } as Command
  apply(image, command, image.version + 1, changes => {
    affected = affectedBy(image, changes)
  })
  return affected!
}

function withTopics(count: number): Machine {
  const machine = new Machine().withBrokers(1, 2, 3)
  for (let i = 0; i < count; i++) machine.withTopic(`t${i}`, [[1, 2]])
  return machine
}

test('few topics are all named', () => {
  const machine = withTopics(5).withTopic('elsewhere', [[2]])
  const affected = lost(machine, 1)
  assert.deepEqual(affected, { topics: ['t0', 't1', 't2', 't3', 't4'], brokers: [1] })
  assert.equal(topicCount(affected), 5)
})

test('of very many the first are named, all are counted, and all can be had', () => {
  const count = TOPICS_NAMED + 50
  const machine = withTopics(count).withTopic('elsewhere', [[2]])
  machine.accept(moved('t1020', [2, 3]))
  const affected = lost(machine, 1)
  assert.equal(affected.topics.length, TOPICS_NAMED)
  assert.ok(affected.topics.includes('t1020'), 'what does not change at once is always named')
  assert.equal(topicCount(affected), count)
  const names = Array.from({ length: count }, (_, i) => `t${i}`)
  assert.deepEqual([...affectedTopics(machine.image, [affected])].sort(), names.sort())
})

test('a topic that is gone since is named by the command that removed it', () => {
  const machine = withTopics(TOPICS_NAMED + 3)
  const affected = lost(machine, 1)
  const last = `t${TOPICS_NAMED + 2}`
  assert.ok(!affected.topics.includes(last))
  const removal = affectedBy(machine.image, [{ kind: 'topicRemoved', topic: machine.image.topic(last)! }])
  const at = machine.image.version + 1
  apply(machine.image, { type: 'DeleteTopicCommand', topicName: last, time: 1 }, at)
  assert.ok(!affectedTopics(machine.image, [affected]).has(last))
  assert.ok(affectedTopics(machine.image, [affected, removal]).has(last))
})
