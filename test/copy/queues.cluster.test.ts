import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { scheduleTopicConfig } from '../../src/shared/metadata/schedule-topic.ts'
import type { JobView } from '../../src/shared/protocol/rest/letter-schemas.ts'
import { copy, refusedCopy, targetAt } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'
import { copied, OneTopic } from '../unit/clients/copy/scene.ts'

const LETTERS = 'errors.deadletterqueue.topic.name'

/** Of the jobs that the group has met. */
const statesOf = (jobs: readonly JobView[]) => jobs.slice(0, 3).map(({ topic: _, record: __, ...job }) => job)

describe('dmq copy of a queue', () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-copy-queues-'))
  let source: InnerCluster
  let target: InnerCluster
  let [here, there]: QueueScene[] = []
  let from: string

  before(async () => {
    source = await InnerCluster.start()
    target = await InnerCluster.start(2)
    ;[here, there] = [source, target].map(cluster => new QueueScene(cluster))
    from = `--from kafka://localhost:${source.kafkaPorts[0]}`
  })
  after(async () => {
    await Promise.all([source, target].map(cluster => cluster?.[Symbol.asyncDispose]()))
    rmSync(folder, { recursive: true })
  })

  /** Offset 0 runs, 1 is done, 2 waits after a failure, 3 is dead without its letter, and 4 is new. */
  async function busyQueue(name: string): Promise<JobView[]> {
    await here!.create({ name, partitions: 1, attempts: 7 })
    await here!.write('PATCH', `/topics/dlq.${name}`, {
      config: { 'errors.deadletterqueue.group.enable': false },
    })
    await here!.send(name, ['runs', 'done', 'waits', 'dies', 'new'])
    const [, done, waits, dies] = (await here!.take(name, 4)).map(({ receipt }) => receipt)
    await here!.acknowledge(name, {
      accept: [done!],
      release: [{ receipt: waits!, delayMs: HOUR_MS, reason: 'no answer' }],
      reject: [{ receipt: dies!, reason: 'no address' }],
    })
    return here!.jobs(name)
  }

  /** The job that was running is available, and all others are as they were. */
  async function assertCopied(queues: QueueScene, name: string, before: readonly JobView[]): Promise<void> {
    assert.deepEqual(statesOf(await queues.jobs(name)).slice(1), statesOf(before).slice(1))
    const jobs = await queues.take(name, 2)
    assert.deepEqual(
      jobs.map(({ value, deliveryCount }) => [value, deliveryCount]),
      [
        ['runs', 1],
        ['new', 1],
      ],
    )
  }

  async function configOf(cluster: InnerCluster, group: string): Promise<Record<string, string>> {
    return (await cluster.read('/configs')).body.own.find(({ name }: { name: string }) => name === group)
      .config
  }

  test('into a cluster: jobs keep attempts, due times and reasons, and none moves before --finish', async () => {
    const before = await busyQueue('mails')
    const line = `${from} --to ${target.url} --topic mails --topic dlq.mails`
    assert.match(await copy(line), /copied 5 records .* 1 group/)
    assert.deepEqual(await configOf(target, 'mails'), await configOf(source, 'mails'))
    assert.deepEqual(await there!.receive('mails', { waitMs: 0 }), [])

    // Neither a limit below their attempts nor the lack of a topic for letters may cost a copy its jobs.
    await there!.write('PATCH', '/configs', {
      group: 'mails',
      config: { 'share.delivery.count.limit': 1, [LETTERS]: null, 'dmq.share.paused': true },
    })
    await target.caughtUp()
    await there!.receive('mails', { waitMs: 0 })
    await there!.acknowledge('mails', { leave: { worker: 'w' } })
    assert.deepEqual(
      (await there!.jobs('mails')).slice(0, 3).map(({ offset }) => offset),
      [0, 2, 3],
    )

    await copy(`${line} --finish`)
    await assertCopied(there!, 'mails', before)
    await there!.write('PATCH', '/topics/dlq.mails', {
      config: { 'errors.deadletterqueue.group.enable': true },
    })
    await until(
      'the letter is written',
      async () => !(await there!.jobs('mails')).some(({ offset }) => offset === 3),
    )
  })

  test('through a backup, and back beside the live queue under another name', async () => {
    const before = await busyQueue('hooks')
    await copy(`${from} --to ${folder} --topic hooks --topic dlq.hooks`)
    const { format, groups } = JSON.parse(readFileSync(join(folder, 'copy.json'), 'utf8'))
    assert.deepEqual([format, groups], [3, []])

    await copy(`--from ${folder} --to ${source.url} --finish --rename hooks=then --rename dlq.hooks=dlq.then`)
    await assertCopied(here!, 'then', before)
    assert.deepEqual(await configOf(source, 'then'), {
      ...(await configOf(source, 'hooks')),
      [LETTERS]: 'dlq.then',
    })
    assert.equal((await source.read('/topics/then')).body.config['dmq.retention.wait.for'], 'then')
    assert.equal((await source.read('/topics/then.scheduled')).body.config['dmq.schedule.target'], 'then')
    assert.deepEqual(statesOf(await here!.jobs('hooks')), statesOf(before))
  })

  test('a renamed restore beside the original leaves the other queues on its topic alone, unless they are renamed too', async () => {
    const backup = join(folder, 'twofold')
    await here!.create({ name: 'twofold' })
    await here!.create({ name: 'audit', topic: 'twofold', direct: false })
    for (const name of ['search', 'index']) await here!.create({ name, topic: 'twofold' })
    await here!.send('twofold', ['a'])
    await copy(`${from} --to ${backup} --topic twofold`)
    const restore = `--from ${backup} --to ${source.url} --finish --rename index=index-then`
    assert.match(await refusedCopy(restore), /would run the events of the live topic twofold/)
    assert.match(
      await copy(`${restore} --rename twofold=twofold-then`),
      /the queue search exists in the target/,
    )
    const topicsOf = async (queue: string) => (await here!.describe(queue)).topics
    assert.deepEqual(
      await Promise.all(['audit', 'search', 'index', 'twofold-then', 'index-then'].map(topicsOf)),
      [['twofold'], ['twofold'], ['twofold'], ['twofold-then'], ['twofold-then']],
    )
    await here!.send('twofold', ['live'])
    await here!.send('twofold-then', ['then'])
    assert.deepEqual(
      (await here!.take('index-then', 2)).map(({ value }) => value),
      ['a', 'then'],
    )
  })

  test('limits, a hold, removed jobs, taken ids and repeating jobs come through a backup, under another name', async () => {
    const backup = join(folder, 'crm')
    await here!.create({ name: 'crm', rate: '1000/s', maxRunningPerKey: 2 })
    const sendUnique = async (scene: QueueScene, queue: string) =>
      (
        await scene.atStorage('POST', `/schedules/${queue}.scheduled/unique`, {
          jobs: [{ id: 'sync', value: 'unique', unique: 'untilDone' }],
        })
      ).results[0].isDuplicate
    await sendUnique(here!, 'crm')
    const [job] = await here!.take('crm', 1)
    await here!.acknowledge('crm', {
      release: [{ receipt: job!.receipt, delayMs: HOUR_MS, holdsQueue: true }],
    })
    await here!.send('crm', ['removed', 'kept'])
    await here!.write('POST', '/queues/crm/remove', { offset: 1 })
    const { nextRuns } = await here!.atStorage('PUT', '/schedules/crm.scheduled/repeats', {
      name: 'leap',
      value: '1',
      cron: '0 0 29 2 *',
    })
    const { heldUntil, settings } = await here!.describe('crm')

    await copy(`${from} --to ${backup} --topic crm`)
    await copy(`--from ${backup} --to ${target.url} --finish --rename crm=sales`)
    const copied = await there!.describe('sales')
    assert.deepEqual([copied.heldUntil, copied.settings], [heldUntil, settings])
    assert.deepEqual(
      (await there!.atStorage('GET', '/schedules/sales.scheduled/repeats')).repeats[0].nextRuns,
      nextRuns,
    )
    assert.equal(await sendUnique(there!, 'sales'), true)
    await there!.write('POST', '/queues/sales/resume')
    assert.deepEqual(
      (await there!.take('sales', 1)).map(({ value }) => value),
      ['kept'],
    )
    await there!.write('POST', '/queues/sales/remove', { id: 'sync' })
    assert.equal(await sendUnique(there!, 'sales'), false)
  })

  test('a schedule that may have jobs which are gone stops, until it is deleted and copied anew', async t => {
    const to = targetAt(target.url)
    t.after(() => to.close())
    const timestamp = Date.now()
    const schedule = Object.assign(new OneTopic(), { config: scheduleTopicConfig('elsewhere') })
    const faultsAfter = async (hours: number) => {
      const clock = { ...nodeClock, epoch: () => timestamp + hours * HOUR_MS }
      const options = { groups: null, renamed: new Map([['t', 'late']]), timeoutMs: 120_000, clock }
      return (await copied(schedule, to, options)).faults.join()
    }
    const copyAnew = async () => {
      await there!.write('DELETE', '/topics/late')
      await target.caughtUp()
      assert.equal(await faultsAfter(25), '')
      return (await there!.recordsOf('late')).map(({ value }) => value)
    }
    schedule.add(['fired'], { timestamp })
    assert.equal(await faultsAfter(0), '')
    schedule.end += 1
    schedule.add(['waits'], { timestamp })
    assert.equal(await faultsAfter(23), '')

    schedule.batches.shift()
    schedule.end += 1
    schedule.add(['new'], { timestamp: timestamp + 25 * HOUR_MS })
    for (const _ of ['once', 'again'])
      assert.match(await faultsAfter(25), /would come back.*: dmq topic delete late --yes\./)
    assert.deepEqual(await copyAnew(), ['waits', 'new'])

    schedule.start = schedule.end
    assert.match(await faultsAfter(25), /has purged jobs.*: dmq topic delete late --yes\./)
    assert.deepEqual(await copyAnew(), [])
  })

  test('the gaps that transactions leave in a copy are no deleted jobs', async t => {
    const to = targetAt(target.url)
    t.after(() => to.close())
    const topic = Object.assign(new OneTopic(), { config: { 'retention.ms': '-1' } })
    topic
      .add(['committed'], { producerId: 1 })
      .mark(1, true)
      .add(['aborted'], { producerId: 2 })
      .mark(2, false)
    topic.add(['plain']).aborted = [{ producerId: 2, firstOffset: 2 }]
    const options = { groups: null, renamed: new Map([['t', 'gaps']]), timeoutMs: 120_000, clock: nodeClock }
    await copied(topic, to, { ...options, mode: { kind: 'finish' } })
    await there!.create({ name: 'gaps' })
    assert.deepEqual(
      (await there!.take('gaps', 2)).map(({ offset }) => offset),
      [0, 4],
    )
    assert.equal((await there!.describe('gaps')).deleted, 0)
  })

  test('a group that is at work in the target keeps its configs', async () => {
    await here!.create({ name: 'both', topic: 'old', direct: false, partitions: 1, attempts: 9 })
    await there!.create({ name: 'both', topic: 'new', direct: false, partitions: 1, attempts: 3 })
    const output = await copy(`${from} --to ${target.url} --topic old`)
    assert.match(output, /group both: share\.delivery\.count\.limit is 3 at the target, and 9 by the source/)
    assert.equal((await configOf(target, 'both'))['share.delivery.count.limit'], '3')
  })

  test("a group's session is copied if the target's bounds allow it, and else named with the bound to change", async () => {
    const bounds = {
      'group.share.min.session.timeout.ms': 6_000,
      'group.share.min.heartbeat.interval.ms': 1_000,
    }
    const timing = { 'share.session.timeout.ms': '10000', 'share.heartbeat.interval.ms': '2000' }
    const timingAtTarget = async () =>
      Object.entries(await configOf(target, 'brisk')).filter(([name]) => name in timing)
    await here!.write('PATCH', '/configs', { config: bounds })
    await here!.create({ name: 'brisk', partitions: 1, attempts: 4 })
    await here!.write('PATCH', '/configs', { group: 'brisk', config: timing })
    await source.caughtUp()
    const line = `${from} --to ${target.url} --topic brisk`

    assert.match(
      await copy(line),
      /group brisk: share\.heartbeat\.interval\.ms=2000 and share\.session\.timeout\.ms=10000 are left out: .*group\.share\.min\./,
    )
    assert.deepEqual(await timingAtTarget(), [])
    assert.equal((await configOf(target, 'brisk'))['share.delivery.count.limit'], '4')

    await there!.write('PATCH', '/configs', { config: bounds })
    assert.doesNotMatch(await copy(line), /left out/)
    assert.deepEqual(Object.fromEntries(await timingAtTarget()), timing)
  })

  test("a session that is within Kafka's bounds, but not the target's, does not end the copy", async t => {
    const max = 'group.share.max.session.timeout.ms'
    await there!.write('PATCH', '/configs', { config: { [max]: 50_000 } })
    t.after(() => there!.write('PATCH', '/configs', { config: { [max]: null } }))
    const before = await busyQueue('patient')
    await here!.write('PATCH', '/configs', {
      group: 'patient',
      config: { 'share.session.timeout.ms': 55_000 },
    })
    await source.caughtUp()
    assert.match(
      await copy(`${from} --to ${target.url} --topic patient --finish`),
      /group patient: share\.session\.timeout\.ms=55000 is left out: .*group\.share\.max\.session\.timeout\.ms/,
    )
    await assertCopied(there!, 'patient', before)
  })

  test('a share group and a consumer group do not get one id, in either direction', async () => {
    await here!.create({ name: 'taken', partitions: 1 })
    await there!.create({ name: 'shared', partitions: 1 })
    for (const [cluster, groupId, topic] of [
      [target, 'taken', 'shared'],
      [source, 'shared', 'taken'],
    ] as const) {
      const admin = clientOf([`localhost:${cluster.kafkaPorts[0]}`]).admin()
      await admin
        .setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '0' }] })
        .finally(() => admin.disconnect())
    }
    const line = `${from} --to ${target.url} --topic taken --group`
    assert.match(
      await refusedCopy(`${line} taken`),
      /share group taken cannot be created: a consumer group has its id/,
    )
    assert.match(
      await refusedCopy(`${line} shared`),
      /consumer group shared cannot be created: a share group has its id/,
    )
  })

  test('--topic takes the schedule and the dead-letter queue of a queue along, and no topic that only has such a name', async () => {
    await here!.create({ name: 'whole' })
    for (const topicName of ['plain', 'dlq.plain', 'plain.scheduled'])
      await here!.write('POST', '/topics', { topicName, numPartitions: 1, replicationFactor: 1 })
    await source.caughtUp()
    await copy(`${from} --to ${folder}/whole --topic whole --topic plain`)
    const { topics } = JSON.parse(readFileSync(join(folder, 'whole', 'copy.json'), 'utf8'))
    assert.deepEqual(topics.map(({ name }: any) => name).sort(), [
      'dlq.whole',
      'plain',
      'whole',
      'whole.scheduled',
    ])
  })

  test('states are refused for a topic that is no copy, and with ranges that make no sense', async () => {
    await here!.write('POST', '/topics', {
      topicName: 'a-copy',
      numPartitions: 1,
      replicationFactor: 1,
      config: { 'dmq.copy.of': 'test' },
    })
    await here!.create({ name: 'live', partitions: 1 })
    const range = (first: number, count: number) => ({
      first,
      count,
      deliveries: 0,
      isDead: false,
      until: 0,
      key: 0,
      cause: 'none',
      reason: '',
    })
    for (const [topic, next, jobs, why] of [
      ['live', 0, [], /not a copy/],
      ['a-copy', 9, [range(3, 2), range(4, 1)], /must ascend/],
      ['a-copy', 9, [range(8, 2)], /reach offset 9/],
      ['a-copy', 2 ** 40, [range(0, 2 ** 39)], /the limit is 100000/],
    ] as const) {
      const body = { groupId: 'live', partitions: [{ topic, partition: 0, next, jobs }] }
      const answer = await ask('POST', `${source.storage[0]!.url}/api/v1/storage/copied-shares`, body)
      assert.match(answer.body.error.message, why)
    }
  })
})
