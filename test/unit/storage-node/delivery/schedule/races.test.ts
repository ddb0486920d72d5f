import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { nodeClock } from '../../../../../src/shared/io/node-clock.ts'
import { SCHEDULES_KEEP_STATE } from '../../../../../src/shared/metadata/features.ts'
import { scheduleTopicConfig } from '../../../../../src/shared/metadata/schedule-topic.ts'
import { SCHEDULE_HEADERS } from '../../../../../src/shared/protocol/kafka/scheduled-record.ts'
import { UNKNOWN } from '../../../../../src/storage-node/broker/peer-client.ts'
import { apply } from '../../../../../src/storage-node/delivery/job-store/changes/changes.ts'
import { IdsChanged } from '../../../../../src/storage-node/delivery/job-store/changes/plain-ids.ts'
import { RecentRecords } from '../../../../../src/storage-node/delivery/job-store/recent-records.ts'
import { Store } from '../../../../../src/storage-node/delivery/job-store/store.ts'
import { LedSchedule } from '../../../../../src/storage-node/delivery/leader/led-schedule.ts'
import { Markers } from '../../../../../src/storage-node/delivery/schedule/markers.ts'
import { RepeatingJobs } from '../../../../../src/storage-node/delivery/schedule/repeating-jobs.ts'
import { ScheduleLeader } from '../../../../../src/storage-node/delivery/schedule/schedule-leader.ts'
import { UniqueJobs } from '../../../../../src/storage-node/delivery/schedule/unique-jobs.ts'
import { BatchCache } from '../../../../../src/storage-node/delivery/shares/batch-cache.ts'
import { TimesByQueue } from '../../../../../src/storage-node/queues/job-times.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { Brokers, until } from '../../broker/brokers.ts'

const roomOf = () => 100
const value = Buffer.from('1')
const headers = [{ name: SCHEDULE_HEADERS.delay, value: Buffer.from('0') }]
const job = (sendId: string) => ({
  record: { key: Buffer.from('id'), value, headers },
  state: { kind: 'unique' as const, sendId, forMs: 60_000 },
})

/** A schedule that broker 1 leads and broker 2 follows. Nothing delivers its jobs. */
async function start(t: TestContext) {
  const machine = new Machine()
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': SCHEDULES_KEEP_STATE } })
  const brokers = new Brokers(machine.withBrokers(1, 2))
  t.after(() => brokers[Symbol.asyncDispose]())
  brokers.createTopic('target')
  brokers.createTopic('t', 1, scheduleTopicConfig('target'))
  for (const id of [1, 2]) await brokers.start(id)
  const cache = new BatchCache(nodeClock, 2 ** 20)
  const schedule = new ScheduleLeader(brokers.broker(1), brokers.held(1), { bytes: cache, slices: cache })
  await schedule.loading
  const store = new Store(schedule, {
    broker: brokers.broker(1),
    recent: new RecentRecords(2 ** 20),
    beforeAppend() {},
    capacity: () => 0,
    passingRows: () => 0,
    written() {},
  })
  const markers = new Markers(brokers.broker(1), schedule, () => false)
  return { brokers, schedule, store, unique: new UniqueJobs(schedule, markers, row => store.statusAt(row)) }
}

test('of two unique sends that both have found their id free, one wins', async t => {
  const { unique } = await start(t)
  const results = await Promise.all(['a', 'b'].map(sendId => unique.put([job(sendId)], roomOf)))
  assert.deepEqual(results.flat(), ['stored', UNKNOWN])
  assert.deepEqual(await unique.put([job('b')], roomOf), ['duplicate'])
})

/** Adds a tracked job with the id of {@link job}, and lets `meanwhile` happen between its judgement and its append. */
function addTracked(
  store: Store,
  reserves: 'untilDone' | 'no',
  meanwhile: () => Promise<unknown>,
): Promise<unknown> {
  const add = { id: job('').record.key.toString(), value: '1', reserves }
  return store.writeMany(async transaction => {
    await apply(transaction, { add }, { takeRows: () => null })
    await meanwhile()
  })
}

test('a tracked unique job is not stored if a plain one has taken its id during its transaction', async t => {
  const { schedule, store, unique } = await start(t)
  await assert.rejects(
    addTracked(store, 'untilDone', () => unique.put([job('a')], roomOf)),
    IdsChanged,
  )
  assert.deepEqual([schedule.jobs.size, store.table.size], [1, 0])
})

test('a tracked job replaces a delayed plain one that was stored during its transaction', async t => {
  const { schedule, store, unique } = await start(t)
  const { record, state } = job('a')
  const headers = [{ name: SCHEDULE_HEADERS.delay, value: Buffer.from('3600000') }]
  await addTracked(store, 'no', () => unique.put([{ record: { ...record, headers }, state }], roomOf))
  assert.deepEqual([schedule.jobs.size, store.table.count('ready')], [0, 1])
})

test('a plain unique job is not stored if a tracked one has taken its id while it was judged', async t => {
  const { brokers, schedule, store } = await start(t)
  const markers = new Markers(brokers.broker(1), schedule, () => false)
  await store.writeMany(transaction =>
    apply(transaction, { add: { id: 'other', value: '1' } }, { takeRows: () => null }),
  )
  const unique = new UniqueJobs(schedule, markers, async row => {
    await addTracked(store, 'untilDone', async () => {})
    return store.statusAt(row)
  })
  const other = { ...job('b'), record: { ...job('b').record, key: Buffer.from('other') } }
  assert.deepEqual(await unique.put([job('a'), other], roomOf), [UNKNOWN, 'duplicate'])
})

test('a leader that has been replaced, and has not heard of it, does not say that a job is a duplicate', async t => {
  const { brokers, schedule, unique } = await start(t)
  await unique.put([job('a')], roomOf)
  // The follower hears no more of this leader, as after an election.
  const cut = Promise.withResolvers<void>()
  brokers.answering = () => cut.promise
  using _ = { [Symbol.dispose]: cut.resolve }
  const { end } = schedule.held
  let results: unknown
  const putting = unique.put([job('b')], roomOf).then(all => (results = all))
  await until(
    () => 'it has responded, or asks its follower',
    () => results !== undefined || schedule.held.end > end,
  )
  brokers.setStatus(1, 'OFFLINE')
  assert.deepEqual(await putting, [UNKNOWN])
})

test('a repeating job is not written again while a run of it is on its way', async t => {
  const { schedule } = await start(t)
  const round = Promise.withResolvers<void>()
  let isSending = false
  t.mock.method(schedule.pending, 'hasJob', () => isSending)
  const repeating = new RepeatingJobs(schedule, () => round.promise)
  const define = (text: string) =>
    repeating.define(
      'r',
      { timing: { everyMs: 1_000 }, overlap: 'skip', record: { value: Buffer.from(text), headers: [] } },
      undefined,
      roomOf,
    )
  assert.equal(await define('first'), 'changed')

  // The round begins while the change reads the record.
  const { end } = schedule.held
  const overtaken = define('second')
  isSending = true
  assert.deepEqual([await overtaken, schedule.held.end], [UNKNOWN, end])

  const waiting = define('third')
  await schedule.prove()
  assert.equal(schedule.held.end, end + 1)
  isSending = false
  round.resolve()
  assert.equal(await waiting, 'changed')
})

test('a target that is deleted during a round is a fault of the schedule, which keeps its job', async t => {
  const { brokers, schedule } = await start(t)
  const none = () => assert.fail('there is no target')
  const led = new LedSchedule(schedule, {
    broker: brokers.broker(1),
    target: { send: none, newProducerId: none },
    renew() {},
    isCapacityShort: () => false,
    passingRows: () => 0,
    capacity: () => 0,
    followUp() {},
    dropLetters: none,
    oldLetters: none,
    freeCapacity: none,
    freeableRows: none,
    times: new TimesByQueue(),
    recent: new RecentRecords(2 ** 20),
    direct: null as never,
    flows: null as never,
  })
  using _ = { [Symbol.dispose]: () => led.stop() }
  const recordAt = schedule.recordAt.bind(schedule)
  t.mock.method(schedule, 'recordAt').mock.mockImplementationOnce(offset => {
    brokers.machine.accept({ type: 'DeleteTopicCommand', topicName: 'target' })
    brokers.changed()
    return recordAt(offset)
  })
  schedule.appendAll([job('a').record])
  await until(
    () => 'the round is over',
    () => led.error !== null,
  )
  assert.deepEqual([led.error, schedule.jobs.size], ['its target, the topic target, does not exist', 1])
})
