import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { JobPage } from 'dmq-wire/rest/one-job-schemas'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { queueLogConfig } from '../../src/shared/metadata/schedule-topic.ts'
import { copy, refusedCopy, targetAt } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'
import { copied, OneTopic } from '../unit/clients/copy/scene.ts'

const LETTERS = 'errors.deadletterqueue.topic.name'

async function allJobsOf(queues: QueueScene, name: string) {
  const { jobs }: JobPage = await queues.write('GET', `/queues/${name}/search`)
  return jobs.map(({ id, phase, attempts, dueAt, reason }) => ({ id, phase, attempts, dueAt, reason }))
}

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

  /** One job is done, one waits after a failure, one is dead without its letter, and one is new. */
  async function busyQueue(name: string) {
    await here!.create({ name, partitions: 1, attempts: 7 })
    await here!.write('PATCH', `/topics/dlq.${name}`, {
      config: { 'errors.deadletterqueue.group.enable': false },
    })
    await here!.send(name, ['done', 'waits', 'dies', 'new'])
    const [done, waits, dies] = (await here!.take(name, 3)).map(({ receipt }) => receipt)
    await here!.acknowledge(name, {
      accept: [done!],
      release: [{ receipt: waits!, delayMs: HOUR_MS, reason: 'no answer' }],
      reject: [{ receipt: dies!, reason: 'no address' }],
    })
    await until('the last event is a job', async () => (await here!.describe(name)).phases!.available === 1)
    const jobs = await allJobsOf(here!, name)
    assert.deepEqual(
      jobs.map(({ phase, attempts, reason }) => [phase, attempts, reason]),
      [
        ['available', 0, null],
        ['retrying', 1, 'no answer'],
        ['dead', 1, 'no address'],
        ['completed', 1, null],
      ],
    )
    return jobs
  }

  async function assertCopied(queues: QueueScene, name: string, before: readonly object[]): Promise<void> {
    assert.deepEqual(await allJobsOf(queues, name), before)
    const [{ value, deliveryCount }] = (await queues.take(name, 1)) as [ReceivedJob]
    assert.deepEqual([value, deliveryCount, await queues.receive(name)], ['new', 1, []])
  }

  async function configOf(cluster: InnerCluster, group: string): Promise<Record<string, string>> {
    return (await cluster.read('/configs')).body.own.find(({ name }: { name: string }) => name === group)
      .config
  }

  test('into a cluster: jobs keep attempts, due times and reasons, and none moves before --finish', async () => {
    const before = await busyQueue('mails')
    const line = `${from} --to ${target.url} --topic mails --topic dlq.mails`
    await copy(line)
    assert.deepEqual(await configOf(target, 'mails'), await configOf(source, 'mails'))
    await target.caughtUp()
    const early = await ask('POST', `${target.storage[0]!.url}/api/v1/storage/queues/mails/receive`, {})
    assert.equal(early.body.error.code, 'COORDINATOR_NOT_AVAILABLE')

    await copy(`${line} --finish`)
    await assertCopied(there!, 'mails', before)
    await there!.write('PATCH', '/topics/dlq.mails', {
      config: { 'errors.deadletterqueue.group.enable': true },
    })
    await until('the letter is written', async () =>
      (await there!.recordsOf('dlq.mails')).some(({ value }) => value === 'dies'),
    )
  })

  test('through a backup, and back beside the live queue under another name', async () => {
    const before = await busyQueue('hooks')
    await copy(`${from} --to ${folder} --topic hooks --topic dlq.hooks`)

    await copy(`--from ${folder} --to ${source.url} --finish --rename hooks=then --rename dlq.hooks=dlq.then`)
    await assertCopied(here!, 'then', before)
    assert.deepEqual(await configOf(source, 'then'), {
      ...(await configOf(source, 'hooks')),
      [LETTERS]: 'dlq.then',
    })
    assert.equal((await source.read('/topics/then.scheduled')).body.config['dmq.schedule.target'], 'then')
    assert.deepEqual(await allJobsOf(here!, 'hooks'), before)
  })

  test('a renamed restore beside the original leaves the other queues on its topic alone, unless they are renamed too', async () => {
    const backup = join(folder, 'twofold')
    await here!.create({ name: 'twofold' })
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
    assert.deepEqual(await Promise.all(['search', 'index', 'twofold-then', 'index-then'].map(topicsOf)), [
      ['twofold'],
      ['twofold'],
      ['twofold-then'],
      ['twofold-then'],
    ])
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
    await until('both are jobs', async () => (await allJobsOf(here!, 'crm')).length === 3)
    await here!.write('POST', '/queues/crm/remove', { id: '0-0' })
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
    const schedule = Object.assign(new OneTopic(), { config: queueLogConfig('elsewhere') })
    const faultsAfter = async (hours: number) => {
      const clock = { ...nodeClock, epoch: () => timestamp + hours * HOUR_MS }
      const options = { groups: null, renamed: new Map([['t', 'late']]), timeoutMs: 120_000, clock }
      return (await copied(schedule, to, options)).faults.join()
    }
    const copyAgain = async () => {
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
    assert.deepEqual(await copyAgain(), ['waits', 'new'])

    schedule.start = schedule.end
    assert.match(await faultsAfter(25), /has purged jobs.*: dmq topic delete late --yes\./)
    assert.deepEqual(await copyAgain(), [])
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
    topic.add(['last']).aborted = [{ producerId: 2, firstOffset: 2 }]
    const options = { groups: null, renamed: new Map([['t', 'gaps']]), timeoutMs: 120_000, clock: nodeClock }
    await copied(topic, to, { ...options, mode: { kind: 'finish' } })
    await there!.create({ name: 'gaps' })
    assert.deepEqual(
      (await there!.take('gaps', 2)).map(({ value }) => value),
      ['committed', 'last'],
    )
    assert.equal((await there!.describe('gaps')).deleted, 0)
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
})
