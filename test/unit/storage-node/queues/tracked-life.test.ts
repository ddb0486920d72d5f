import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Chance } from '../../../../harness/chance.ts'
import { shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { RECORD_FATES } from '../../../../src/shared/protocol/peers/job-codes.ts'
import { evictionsOf } from '../../../../src/storage-node/delivery/schedule/history-rules.ts'
import { ConsumerEnds } from '../../../../src/storage-node/queues/consumer-ends.ts'
import { OffsetRanges, RANGES_MAX } from '../../../../src/storage-node/queues/offset-ranges.ts'
import { tokenOf } from '../../../../src/storage-node/queues/tracked/attempt.ts'
import { findingOf } from '../../../../src/storage-node/queues/tracked/finding.ts'
import { advance, type Command } from '../../../../src/storage-node/queues/tracked/life.ts'
import {
  type Active,
  beginRule,
  endRule,
  type Status,
} from '../../../../src/storage-node/queues/tracked/status.ts'

const rules = shareRulesFrom({ 'share.delivery.count.limit': '3' })
let sequence = 0
const step = (status: Status, command: Command, now = 1_000) =>
  advance(status, command, { now, sequence: ++sequence, run: `x.${sequence}`, rules })
const after = (status: Status, ...commands: Command[]) =>
  commands.reduce((one, command) => step(one, command).status, status)

const claimOf = (lock: number, partition = 0, deliveryCount = 1) => ({
  partition,
  offset: 7,
  stateEpoch: 0,
  lock,
  deliveryCount,
})
const begin = (...claim: Parameters<typeof claimOf>): Command => ({
  type: 'begin',
  claim: claimOf(...claim),
  worker: 'w',
})
const end = (outcome: 'completed' | 'failed' | 'released', result?: string): Command => ({
  type: 'end',
  outcome,
  delayMs: 0,
  isOvertaken: false,
  ...(result && { result }),
})
const counts = { turn: 0, priority: 0, addedAt: 0, dataAt: 0, revision: 0, attempts: 0, starts: 0, stalls: 0 }
const fresh: Status = { ...counts, id: 'a', list: 'ready', run: '' }
const waiting = after(
  fresh,
  { type: 'add', dueAt: undefined },
  { type: 'sent', position: { partition: 0, offset: 7 } },
)

test('a late worker may end its attempt until another has begun, and an expired lock is a stall', () => {
  const first = after(waiting, begin(1))
  const stalled = after(first, { type: 'reconcile', finding: 'waiting' })
  assert.deepEqual([endRule(stalled, claimOf(1)), beginRule(first, claimOf(1), false)], ['end', 'repeat'])
  const second = after(first, begin(2, 0, 2))
  assert.deepEqual(
    [endRule(second, claimOf(1)), endRule(second, claimOf(2)), second.stalls, second.attempts],
    ['lockLost', 'end', 1, 0],
  )
  // A job that was given back keeps its count of deliveries.
  assert.equal(after(first, begin(2)).stalls, 0)
  assert.equal(beginRule(second, { ...claimOf(3), offset: 8 }, false), 'accept')
  assert.equal(beginRule(second, claimOf(1), false), 'outdated')
})

test('a retry in another partition is another attempt, although its lock has the same number', () => {
  const retry = after(waiting, begin(5, 0), end('released'), begin(5, 1))
  assert.deepEqual([endRule(retry, claimOf(5, 0)), endRule(retry, claimOf(5, 1))], ['repeat', 'end'])
  assert.deepEqual(
    [endRule(retry, { token: 5 }), endRule(retry, { token: tokenOf(retry.claim) })],
    ['repeat', 'end'],
  )
})

test('the token of an attempt whose record was lost is not given again', () => {
  const again = after(waiting, begin(5, 0), { type: 'reconcile', finding: 'gone' }, begin(5, 1))
  assert.deepEqual([endRule(again, { token: 5 }), tokenOf(again.claim)], ['lockLost', 6])
})

test('the record of a failed job that comes again still gets its dead letter, and only a redrive runs it', () => {
  const failed = after(waiting, begin(5), end('failed'))
  assert.deepEqual(
    [
      beginRule(failed, claimOf(6), false),
      beginRule(failed, claimOf(6), true),
      beginRule(failed, claimOf(1, 1), true),
      endRule(failed, claimOf(5)),
    ],
    ['reject', 'begin', 'begin', 'repeat'],
  )
  assert.equal(beginRule(after(waiting, begin(5), end('completed')), claimOf(6), true), 'accept')
})

test('a job fails with its last attempt, and the queue is told of each end', () => {
  let status = waiting
  const heard = [1, 2, 3].map(lock => {
    const ended = step(after(status, begin(lock)), end('released'))
    status = ended.status
    return [
      status.list,
      ended.followUps.map(({ type }) => type),
      ended.events.map(({ event }) => event),
    ].join()
  })
  assert.deepEqual(heard, ['ready,accept,waiting', 'ready,accept,waiting', 'failed,reject,failed'])
})

test('a job whose record is gone gets a new run, and keeps its attempts', () => {
  const active = after(waiting, begin(1), end('released'), begin(2))
  const { status } = step(active, { type: 'reconcile', finding: 'gone' })
  assert.deepEqual([status.list, status.attempts, status.run === active.run], ['ready', 1, false])
})

test('absence completes a job only where share consumers leave no trace', () => {
  const active = after(waiting, begin(1)) as Active
  const completing = (hasSilentEnds: boolean | null) =>
    RECORD_FATES.filter(fate => findingOf(active, fate, hasSilentEnds) === 'accepted')
  assert.deepEqual(
    [completing(false), completing(null), completing(true)],
    [['accepted'], ['accepted'], ['finished', 'accepted']],
  )
  assert.deepEqual(
    [findingOf(active, 'finished', false), findingOf(active, 'finished', null)],
    ['gone', null],
  )
})

test('a job that is removed or moved withdraws its run, wherever that is', () => {
  const unsent = after(fresh, { type: 'add', dueAt: undefined })
  for (const command of [
    { type: 'remove', isSilent: false, as: 'lost' },
    { type: 'move', dueAt: 5_000 },
  ] as const) {
    assert.equal(step(unsent, command).withdrawnRun, unsent.run)
    assert.deepEqual(step(waiting, command).followUps, [{ partition: 0, offset: 7, type: 'remove' }])
  }
})

test('a job is due when its first attempt was, whatever becomes of its retries', () => {
  const moved = after(fresh, { type: 'add', dueAt: 9_000 }, { type: 'move', dueAt: 8_000 })
  const running = after(step(moved, { type: 'promote' }, 8_000).status, begin(1))
  const inBackoff = step(running, {
    type: 'end',
    outcome: 'released',
    delayMs: 50,
    isOvertaken: false,
  }).status
  assert.deepEqual(
    [inBackoff.dueAt, after(inBackoff, { type: 'move', dueAt: undefined }).firstDueAt],
    [1_050, 8_000],
  )
})

test('a command that the state does not allow is a fault of its caller', () => {
  const completed = after(waiting, begin(1), end('completed', 'done'))
  assert.equal(completed.result, 'done')
  const wrong: [Status, Command][] = [
    [completed, begin(2)],
    [completed, end('failed')],
    [completed, { type: 'reconcile', finding: 'gone' }],
    [waiting, end('completed')],
    [waiting, { type: 'promote' }],
    [waiting, { type: 'recall' }],
    [after(waiting, begin(1)), { type: 'move', dueAt: undefined }],
  ]
  for (const [status, command] of wrong)
    assert.throws(() => step(status, command), `${command.type} of ${status.list}`)
})

test('ranges of offsets have what a set has, through cuts and copies, and forget the lowest offsets past their limit', () => {
  const chance = new Chance(1)
  const [accepted, model] = [new OffsetRanges(), new Set<number>()]
  for (let i = 0; i < 2_000; i++) {
    const first = chance.between(0, 60)
    if (chance.happens(0.1)) {
      accepted.cut(first)
      for (const offset of model) if (offset >= first) model.delete(offset)
    } else {
      const end = first + chance.pick([1, 1, 1, 6])
      accepted.add({ first, end })
      for (let offset = first; offset < end; offset++) model.add(offset)
    }
    const copy = new ConsumerEnds()
    copy.accepted.add({ first: 0, end: 70 })
    copy.apply({ isWhole: true, accepted: accepted.all, dead: [] })
    for (let offset = 0; offset < 70; offset++) assert.equal(copy.accepted.has(offset), model.has(offset))
    assert.equal(accepted.size, [...model].filter(offset => !model.has(offset - 1)).length)
  }
  const many = new OffsetRanges()
  for (let i = 0; i <= RANGES_MAX; i++) many.add({ first: 2 * i, end: 2 * i + 1 })
  assert.deepEqual([many.size, many.has(0), many.has(2)], [RANGES_MAX, false, true])
})

test('a full node drops history beyond a share first, and never the failed jobs within one', () => {
  const all = [
    { name: 'small', size: 50, completed: 30, failed: 20, extraFailed: 0, links: 0 },
    { name: 'large', size: 150, completed: 10, failed: 90, extraFailed: 0, links: 0 },
    { name: 'backlog', size: 100, completed: 0, failed: 5, extraFailed: 0, links: 0 },
  ]
  const evictions = () =>
    evictionsOf(all, 300).map(({ owner, list, count }) => `${count} ${list} of ${owner.name}`)
  const usual = ['10 completed of large', '40 failed of large', '30 completed of small']
  assert.deepEqual(evictions(), usual)

  all[1]!.links = 40
  assert.deepEqual(evictions(), ['10 completed of large', '30 completed of small'])
  all[1]!.links = 0

  all[0]!.extraFailed = 7
  all[1]!.extraFailed = 45
  assert.deepEqual(evictions(), [...usual, '5 failed of large', '7 failed of small'])
})

test('no dead job gives way for links that may belong to completed parents', () => {
  const listsOf = (completed: number) =>
    evictionsOf([{ size: 150, completed, failed: 40, extraFailed: 0, links: 60 }], 100).map(
      ({ list }) => list,
    )
  assert.deepEqual([listsOf(1), listsOf(0)], [['completed'], ['failed']])
})
