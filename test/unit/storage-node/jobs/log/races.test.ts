import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { nodeClock } from '../../../../../src/shared/io/node-clock.ts'
import { SCHEDULES_KEEP_STATE } from '../../../../../src/shared/metadata/features.ts'
import { queueLogConfig } from '../../../../../src/shared/metadata/schedule-topic.ts'
import { TimesByQueue } from '../../../../../src/storage-node/attempts/job-times.ts'
import { BatchCache } from '../../../../../src/storage-node/delivery/batch-cache.ts'
import { LedQueueLog } from '../../../../../src/storage-node/jobs/leader/led-queue-log.ts'
import { QueueLogLeader } from '../../../../../src/storage-node/jobs/log/queue-log-leader.ts'
import { RecentRecords } from '../../../../../src/storage-node/jobs/store/recent-records.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { Brokers, until } from '../../broker/brokers.ts'

const value = Buffer.from('1')
const headers = [{ name: SCHEDULE_HEADERS.delay, value: Buffer.from('0') }]

/** A schedule that broker 1 leads and broker 2 follows. Nothing delivers its jobs. */
async function start(t: TestContext) {
  const machine = new Machine()
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': SCHEDULES_KEEP_STATE } })
  const brokers = new Brokers(machine.withBrokers(1, 2))
  t.after(() => brokers[Symbol.asyncDispose]())
  brokers.createTopic('target')
  brokers.createTopic('t', 1, queueLogConfig('target'))
  for (const id of [1, 2]) await brokers.start(id)
  const cache = new BatchCache(nodeClock, 2 ** 20)
  const schedule = new QueueLogLeader(brokers.broker(1), brokers.hosted(1), { bytes: cache, slices: cache })
  await schedule.loading
  return { brokers, schedule }
}

test('a target that is deleted during a round is a fault of the schedule, which keeps its job', async t => {
  const { brokers, schedule } = await start(t)
  const none = () => assert.fail('there is no target')
  const led = new LedQueueLog(schedule, {
    broker: brokers.broker(1),
    target: { send: none, newProducerId: none },
    renew() {},
    passingRows: () => 0,
    capacity: () => 0,
    oldLetters: none,
    freeCapacity: none,
    times: new TimesByQueue(),
    recent: new RecentRecords(2 ** 20),
    dispatch: {} as never,
    flows: null as never,
  })
  using _ = { [Symbol.dispose]: () => led.stop() }
  const recordAt = schedule.recordAt.bind(schedule)
  t.mock.method(schedule, 'recordAt').mock.mockImplementationOnce(offset => {
    brokers.machine.accept({ type: 'DeleteTopicCommand', topicName: 'target' })
    brokers.changed()
    return recordAt(offset)
  })
  schedule.appendAll([{ key: Buffer.from('id'), value, headers }])
  await until(
    () => 'the round is over',
    () => led.error !== null,
  )
  assert.deepEqual([led.error, schedule.jobs.size], ['its target, the topic target, does not exist', 1])
})
