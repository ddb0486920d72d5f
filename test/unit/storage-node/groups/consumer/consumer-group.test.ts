import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { ConsumerGroup } from '../../../../../src/storage-node/groups/consumer/consumer-group.ts'
import type {
  ConsumerHeartbeat,
  StoredConsumerMember,
} from '../../../../../src/storage-node/groups/consumer/messages.ts'
import {
  NO_PARTITIONS,
  type Partitions,
  partitionsOf,
} from '../../../../../src/storage-node/groups/consumer/partitions.ts'
import { all, HEARTBEAT_MS, ModelClient, ModelGroup, REBALANCE_MS, textOf } from './model-client.ts'

const SESSION_MS = 45_000

test('the first member gets everything with its first heartbeat', () => {
  const model = new ModelGroup()
  const a = model.client('a')
  assert.equal(a.heartbeat(0), 't 0 1 2 3')
  assert.equal(a.epoch, 1)
  assert.equal(model.group.state, 'Stable')
})

test('a partition goes to the next member when the one before has said that it gave it up', () => {
  const model = new ModelGroup()
  const [a, b] = [model.client('a'), model.client('b')]
  a.heartbeat(0)
  assert.equal(b.heartbeat(0), 'nothing', 'a does not know yet')
  assert.equal(a.heartbeat(0), 't 0 1', 'it is to give up the others')
  assert.equal(b.heartbeat(0), 'nothing', 'a has not said that it did')
  assert.equal(a.heartbeat(0), 't 0 1')
  assert.equal(b.heartbeat(0), 't 2 3')
  assert.equal(model.group.state, 'Stable')
  assert.deepEqual([a.epoch, b.epoch], [2, 2])
})

test('what a member still has is not free, though it names the topic twice', () => {
  const model = new ModelGroup()
  const [a, b] = [model.client('a'), model.client('b')]
  a.heartbeat(0)
  b.heartbeat(0)
  a.heartbeat(0)
  a.owned = partitionsOf([
    ['t', [2, 3]],
    ['t', [0, 1]],
  ])
  a.heartbeat(0)
  assert.equal(b.heartbeat(0), 'nothing')
})

test('what a member gives up is free when it leaves, or is not heard', () => {
  const model = new ModelGroup()
  const [a, b, c] = [model.client('a'), model.client('b'), model.client('c')]
  assert.deepEqual(model.settle(a, b), { a: 't 0 1', b: 't 2 3' })
  a.leave(model.now)
  assert.deepEqual(model.settle(b), { b: 't 0 1 2 3' })

  assert.equal(model.settle(b, c).c!.length, 't 0 1'.length)
  model.pass(SESSION_MS + HEARTBEAT_MS, c)
  assert.equal(c.has, 't 0 1 2 3')
  assert.equal(b.heartbeat(model.now), 'UNKNOWN_MEMBER_ID')
})

test('who does not give up partitions within its own time is out, however alive it is', () => {
  const model = new ModelGroup()
  const [a, b] = [model.client('a'), model.client('b')]
  a.heartbeat(0)
  b.heartbeat(0)
  const owned = a.owned
  a.heartbeat(0)
  for (let now = 0; now < REBALANCE_MS; now += HEARTBEAT_MS) {
    a.owned = owned
    a.heartbeat(now)
    b.heartbeat(now)
    assert.equal(b.has, 'nothing')
  }
  model.group.pass(REBALANCE_MS)
  assert.equal(b.heartbeat(REBALANCE_MS), 't 0 1 2 3')
})

test('a member that lost an answer says the epoch before, and is told all', () => {
  const model = new ModelGroup()
  const [a, b] = [model.client('a'), model.client('b')]
  model.settle(a, b)
  b.leave(0)
  a.heartbeat(0, true)
  assert.equal(a.epoch, 2)
  assert.equal(a.heartbeat(0), 't 0 1 2 3')
  assert.equal(a.epoch, 3)
  a.epoch = 1
  assert.equal(a.heartbeat(0), 'FENCED_MEMBER_EPOCH', 'it is from long ago')
  assert.equal(a.heartbeat(0), 't 0 1 2 3', 'it begins again')
  a.epoch = 9
  assert.equal(a.heartbeat(0), 'FENCED_MEMBER_EPOCH', 'it is of another group')
})

test('KIP-848: repeats an assignment until the member reports it as owned', () => {
  const model = new ModelGroup()
  const [a, b] = [model.client('a'), model.client('b')]
  const toldToA = (owned: Partitions | null): string | null => {
    const request = { memberId: 'a', epoch: a.epoch, instanceId: null, details: {}, owned, asksForAll: false }
    const answer = model.group.heartbeat(request, 0)
    assert.ok(typeof answer !== 'string', `refused: ${answer}`)
    a.epoch = answer.epoch
    return answer.assigned && textOf(answer.assigned)
  }
  const [four, two] = [all({ t: 4 }), all({ t: 2 })]
  a.heartbeat(0)
  assert.deepEqual([null, four, null].map(toldToA), ['t 0 1 2 3', null, null])

  b.heartbeat(0)
  assert.deepEqual([null, null, four, null].map(toldToA), Array(4).fill('t 0 1'))
  assert.deepEqual([two, null].map(toldToA), [null, null])
  assert.equal(b.heartbeat(0), 't 2 3')
})

test('KIP-848: a member that still has partitions to give up loses at once the topics that it leaves', () => {
  for (const wish of [{ topicNames: ['u'] }, { topicNames: [], pattern: '^u' }]) {
    const model = new ModelGroup({ t: 4, u: 1 })
    const [a, b] = [model.client('a', { topicNames: ['t', 'u'] }), model.client('b')]
    a.heartbeat(0)
    b.heartbeat(0)
    const { owned } = a
    assert.equal(a.heartbeat(0), 't 0 1, u 0')

    Object.assign(a, { owned, details: { ...a.details, ...wish }, isUnsure: true })
    assert.deepEqual([a.heartbeat(0), a.epoch], ['u 0', 1])
    a.owned = all({ t: 2, u: 1 })
    a.heartbeat(0)
    assert.deepEqual([b.heartbeat(0), a.epoch], ['nothing', 1], 'a still has some of t')
    a.owned = all({ u: 1 })
    assert.deepEqual([a.heartbeat(0), a.epoch], ['u 0', 3])
    assert.equal(b.heartbeat(0), 't 0 1 2 3')
  }
})

test('KIP-848: a member that only adds a topic gets no more time to give up partitions', () => {
  const model = new ModelGroup({ t: 4, u: 4 })
  const [a, b] = [model.client('a'), model.client('b')]
  a.heartbeat(0)
  b.heartbeat(0)
  const { owned } = a
  a.heartbeat(0)
  Object.assign(a, { owned, details: { ...a.details, topicNames: ['t', 'u'] }, isUnsure: true })
  assert.equal(a.heartbeat(REBALANCE_MS - 1), 't 0 1')
  model.group.pass(REBALANCE_MS)
  assert.equal(a.heartbeat(REBALANCE_MS), 'UNKNOWN_MEMBER_ID')
})

test('a member can lose several answers, though the group has changed between them', () => {
  const model = new ModelGroup()
  const [a, b, c] = [model.client('a'), model.client('b'), model.client('c')]
  model.settle(a, b, c)
  for (const other of [b, c]) {
    other.leave(0)
    a.heartbeat(0, true)
  }
  assert.equal(a.heartbeat(0), 't 0 1 2 3')
})

test('new partitions, new topics and topics that are gone are shared out anew', () => {
  const model = new ModelGroup({ t: 2 })
  const a = model.client('a', { topicNames: ['t', 'u'] })
  const b = model.client('b', { topicNames: [], pattern: '^u' })
  assert.deepEqual(model.settle(a, b), { a: 't 0 1', b: 'nothing' })
  model.topics.set('u', 4)
  assert.deepEqual(model.settle(a, b), { a: 't 0 1, u 2', b: 'u 0 1 3' })
  model.topics.set('t', 3)
  assert.equal(model.settle(a, b).a, 't 0 1 2, u 2')
  model.topics.set('u', 0)
  assert.deepEqual(model.settle(a, b), { a: 't 0 1 2', b: 'nothing' })
  assert.equal(model.group.state, 'Stable')
})

test('topics are looked up once for all members that want the same', () => {
  const model = new ModelGroup({ t: 4, u: 4 })
  const details = { topicNames: ['t', 'u'] }
  model.settle(...Array.from({ length: 50 }, (_, i) => model.client(`${i}`, details)))
  const named = mock.method(model.topics, 'named')
  model.client('one more', details).heartbeat(0)
  assert.equal(named.mock.callCount(), 2)
})

test('topics that are found bit by bit are all shared out in the end', () => {
  const found: string[] = []
  const topics = {
    version: 0,
    named: (name: string) => ({ id: name, partitions: 1 }),
    matching() {
      if (found.length === 3) return found
      found.push(`t${found.length}`)
      topics.version += 1
      return found
    },
  }
  const a = new ModelClient(new ConsumerGroup(topics), 'a', { topicNames: [], pattern: '.*' })
  for (let i = 0; i < 4; i++) a.heartbeat(0)
  assert.equal(a.has, 't0 0, t1 0, t2 0')
})

test('a static member that is away for a while finds what it had, and nobody else is disturbed', () => {
  const model = new ModelGroup()
  const a = model.client('a', { instanceId: 'one' })
  const b = model.client('b')
  const before = model.settle(a, b)
  const again = model.client('a2', { instanceId: 'one' })
  assert.equal(again.heartbeat(0), 'UNRELEASED_INSTANCE_ID')
  a.leave(0, -2)
  assert.equal(model.group.state, 'Stable')
  assert.equal(again.heartbeat(0), before.a)
  assert.equal(b.heartbeat(0), before.b)
  assert.equal(a.heartbeat(0), 'UNRELEASED_INSTANCE_ID')
  a.epoch = 2
  assert.equal(a.heartbeat(0), 'FENCED_INSTANCE_ID')

  again.leave(0, -2)
  model.pass(SESSION_MS + HEARTBEAT_MS, b)
  assert.equal(b.has, 't 0 1 2 3', 'it stayed away for too long')
})

test('a static member that leaves for a while has nothing to give up any more', () => {
  const model = new ModelGroup()
  const a = model.client('a', { instanceId: 'one', rebalanceTimeoutMs: 10_000 })
  const b = model.client('b')
  a.heartbeat(0)
  b.heartbeat(0)
  assert.equal(a.heartbeat(0), 't 0 1')
  a.leave(0, -2)
  model.pass(SESSION_MS - HEARTBEAT_MS, b)
  assert.equal(b.has, 't 2 3')
})

test('a static member that comes back wants what it says now, and nothing else', () => {
  const model = new ModelGroup({ t: 1, u: 1 })
  const before = model.client('a', { instanceId: 'one', topicNames: [], pattern: '.' })
  assert.equal(before.heartbeat(0), 't 0, u 0')
  before.leave(0, -2)
  assert.equal(model.client('b', { instanceId: 'one' }).heartbeat(0), 't 0')
})

test('an assignor that nobody knows is refused; the one that most want is taken', () => {
  const model = new ModelGroup({ t: 3, u: 3 })
  const topicNames = ['t', 'u']
  assert.equal(model.client('x', { assignor: 'sticky' }).heartbeat(0), 'UNSUPPORTED_ASSIGNOR')
  assert.equal(model.client('x', { assignor: 'constructor' }).heartbeat(0), 'UNSUPPORTED_ASSIGNOR')
  const [a, b] = [model.client('a', { topicNames, assignor: 'range' }), model.client('b', { topicNames })]
  assert.deepEqual(model.settle(a, b), { a: 't 0 1, u 0 1', b: 't 2, u 2' })
})

test('offsets are committed with the epoch of the member, and by others while nobody is in', () => {
  const model = new ModelGroup()
  const fault = (memberId: string, generation: number) =>
    model.group.commitFault({ memberId, instanceId: null, generation }, 0)
  assert.equal(fault('', -1), null)
  model.settle(model.client('a'))
  assert.equal(fault('', -1), 'UNKNOWN_MEMBER_ID')
  assert.equal(fault('a', 1), null)
  assert.equal(fault('a', 0), 'STALE_MEMBER_EPOCH')
})

test('another coordinator goes on where the one before was', () => {
  const model = new ModelGroup()
  const [a, b] = [model.client('a'), model.client('b')]
  a.heartbeat(0)
  b.heartbeat(0)
  a.heartbeat(0)
  const members = new Map(
    Array.from(model.group.members, member => [member.id, member as StoredConsumerMember]),
  )
  const next = ConsumerGroup.from({ epoch: model.group.epoch, members }, model.topics, 0)
  const sendHeartbeat = (id: string, epoch: number, owned: ConsumerHeartbeat['owned']) =>
    next.heartbeat({ memberId: id, epoch, owned, instanceId: null, details: {}, asksForAll: false }, 0)
  assert.deepEqual(
    sendHeartbeat('b', 2, NO_PARTITIONS),
    { epoch: 2, assigned: null },
    'a has not given up anything yet',
  )
  assert.deepEqual(sendHeartbeat('a', 1, a.owned), { epoch: 2, assigned: null })
  assert.deepEqual(sendHeartbeat('b', 2, NO_PARTITIONS), {
    epoch: 2,
    assigned: partitionsOf([['t', [2, 3]]]),
  })
})

test('what could not be kept is kept with what comes next', () => {
  const model = new ModelGroup()
  const a = model.client('a')
  a.heartbeat(0)
  const changes = model.group.takeChanges()
  assert.deepEqual(
    changes.map(({ part }) => part),
    ['member', 'target', 'holding', 'group'],
  )
  model.group.giveBack(changes)
  a.leave(0)
  assert.deepEqual(
    model.group.takeChanges().map(({ part, value }) => [part, value]),
    [
      ['member', null],
      ['target', null],
      ['holding', null],
      ['group', { epoch: 2 }],
    ],
  )
})
