import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, beforeEach, describe, type TestContext, test } from 'node:test'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { copy, refusedCopy, targetAt } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import type { SharedRecord } from '../harness/kafka/share-consumer.ts'
import { until } from '../harness/until.ts'
import { createTopic, Member, TAKES_LETTERS } from '../kafka/share-group.ts'
import { DeliveryScene } from '../queues/delivery-scene.ts'
import { HOUR_MS } from '../queues/queue-scene.ts'
import { copied, OneTopic } from '../unit/clients/copy/scene.ts'

const LETTERS = 'errors.deadletterqueue.topic.name'
const LIMIT = 'share.delivery.count.limit'
const BUSY = { start: 0, end: 5, available: 1, running: 1, waiting: 1, dying: 1 }
/** The record that was acquired is available, and all others are as they were. */
const COPIED = { ...BUSY, available: 2, running: 0 }

const deliveriesOf = (all: readonly SharedRecord[]) =>
  all.map(({ record, deliveryCount }) => `${record!.value} ${deliveryCount}`)

/** Leaves a group with a start in its partition, and without members. */
async function visit(member: Member): Promise<void> {
  await member.fetch()
  await member.leave()
}

async function configOf({ cluster }: DeliveryScene, group: string): Promise<Record<string, string>> {
  return (await cluster.read('/configs')).body.own.find(({ name }: { name: string }) => name === group).config
}

function partitionOf(scene: DeliveryScene, group: string): Promise<object> {
  return until(`the partition of ${group}`, async () => {
    const [partition] = (await scene.write('GET', `/consumer-groups/${group}`)).share.partitions
    return partition.end !== null && partition
  })
}

describe('dmq copy of a share group', () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-copy-shares-'))
  let here: DeliveryScene
  let there: DeliveryScene
  let from: string

  // Tests let time leap, and due times hold only between clusters with one clock.
  beforeEach(async () => {
    here = new DeliveryScene(await InnerCluster.start())
    there = new DeliveryScene(await InnerCluster.start(2))
    from = `--from kafka://localhost:${here.cluster.kafkaPorts[0]}`
  })
  afterEach(() => Promise.all([here, there].map(scene => scene?.cluster[Symbol.asyncDispose]())))
  after(() => rmSync(folder, { recursive: true }))

  /** Offset 0 is acquired, 1 is accepted, 2 is in its backoff, 3 is dead without its letter, and 4 is new. */
  async function makeBusy(t: TestContext, name: string, config = {}): Promise<void> {
    const member = await Member.ofNewGroup(t, here, name, {
      config: {
        [LIMIT]: '7',
        'share.release.backoff.mode': 'fixed',
        'share.release.backoff.ms': `${HOUR_MS}`,
        ...config,
      },
      topicConfig: { 'dmq.retention.wait.for': name },
    })
    const noLetters = { 'errors.deadletterqueue.group.enable': false }
    await here.known(here.write('PATCH', `/topics/dlq.${name}`, { config: noLetters }))
    await here.send(name, ['runs', 'done', 'waits', 'dies', 'new'])
    const [, done, waits, dies] = await member.take(4)
    await member.acknowledge('accept', [done!])
    await member.acknowledge('release', [waits!])
    await member.acknowledge('reject', [dies!])
    // Its session keeps its lock.
    await member.leave()
    assert.partialDeepStrictEqual(await partitionOf(here, name), BUSY)
  }

  /** Resolves with a member that has accepted the available records. */
  async function assertCopied(t: TestContext, scene: DeliveryScene, name: string): Promise<Member> {
    assert.partialDeepStrictEqual(await partitionOf(scene, name), COPIED)
    const member = await Member.join(t, scene, name)
    const records = await member.take(2)
    assert.deepEqual([deliveriesOf(records), await member.fetch()], [['runs 1', 'new 1'], []])
    await member.acknowledge('accept', records)
    return member
  }

  async function assertBackoffEnds(scene: DeliveryScene, member: Member): Promise<void> {
    await scene.advance(HOUR_MS / 2)
    assert.deepEqual(await member.fetch(), [])
    await scene.advance(HOUR_MS)
    assert.deepEqual(deliveriesOf(await member.take(1)), ['waits 2'])
  }

  async function assertLetterComes(scene: DeliveryScene, topic: string): Promise<void> {
    await scene.write('PATCH', `/topics/${topic}`, { config: TAKES_LETTERS })
    assert.deepEqual(
      (await scene.arrived(topic, 1)).map(({ value }) => value),
      ['dies'],
    )
  }

  test('a queue that runs at the target under the name of the group keeps its own configs', async t => {
    await createTopic(here, 'orders')
    await here.configure('mails', { [LIMIT]: '7' })
    await visit(await Member.join(t, here, 'mails', 'orders'))
    await there.create({ name: 'mails', topic: 'letters' })
    const before = await configOf(there, 'mails')
    const said = await copy(`${from} --to ${there.cluster.url} --topic orders`)
    assert.match(said, /group mails: it is left alone: the target runs a queue of that name/)
    assert.deepEqual(await configOf(there, 'mails'), before)
  })

  test('into a cluster: records keep their deliveries and due times, and none moves before --finish', async t => {
    await makeBusy(t, 'mails')
    const line = `${from} --to ${there.cluster.url} --topic mails --topic dlq.mails`
    assert.match(await copy(line), /copied 5 records .* 1 group/)
    assert.deepEqual(await configOf(there, 'mails'), await configOf(here, 'mails'))
    const early = await Member.join(t, there, 'mails')
    assert.deepEqual(await early.fetch(), [])

    // Neither a limit below their deliveries nor the lack of a topic for letters may cost a copy its records.
    const config = { [LIMIT]: 1, [LETTERS]: null, 'dmq.share.paused': true }
    await there.known(there.write('PATCH', '/configs', { group: 'mails', config }))
    assert.deepEqual(await early.fetch(), [])
    await early.leave()
    assert.partialDeepStrictEqual(await partitionOf(there, 'mails'), { start: 0, unfinished: 3, lag: 4 })

    await copy(`${line} --finish`)
    const member = await assertCopied(t, there, 'mails')
    await assertLetterComes(there, 'dlq.mails')
    await assertBackoffEnds(there, member)
  })

  test('through a backup, and back beside the live group under another name', async t => {
    await makeBusy(t, 'hooks', { 'dmq.share.rate': '1000/s', 'dmq.share.max.running.per.key': '2' })
    await copy(`${from} --to ${folder} --topic hooks --topic dlq.hooks`)
    const { format, groups } = JSON.parse(readFileSync(join(folder, 'copy.json'), 'utf8'))
    assert.deepEqual([format, groups], [3, []])

    const renames = '--rename hooks=then --rename dlq.hooks=dlq.then'
    await copy(`--from ${folder} --to ${here.cluster.url} --finish ${renames}`)
    const member = await assertCopied(t, here, 'then')
    assert.deepEqual(await configOf(here, 'then'), {
      ...(await configOf(here, 'hooks')),
      [LETTERS]: 'dlq.then',
    })
    assert.equal((await here.write('GET', '/topics/then')).config['dmq.retention.wait.for'], 'then')
    await assertLetterComes(here, 'dlq.then')
    assert.partialDeepStrictEqual(await partitionOf(here, 'hooks'), BUSY)
    await assertBackoffEnds(here, member)
  })

  test('a renamed restore beside the original leaves a group of another name on its topic', async t => {
    const backup = join(folder, 'twofold')
    await createTopic(here, 'twofold')
    await here.configure('audit', { 'share.auto.offset.reset': 'earliest' })
    const member = await Member.join(t, here, 'audit', 'twofold')
    await here.send('twofold', ['a'])
    assert.deepEqual(await member.run(1), ['a'])
    await copy(`${from} --to ${backup} --topic twofold`)
    await here.send('twofold', ['b'])
    assert.deepEqual(await member.run(1), ['b'])
    await member.leave()

    await copy(`--from ${backup} --to ${here.cluster.url} --finish --rename twofold=twofold-then`)
    const { partitions } = (await here.write('GET', '/consumer-groups/audit')).share
    assert.deepEqual(
      partitions.map(({ topic, start }: any) => [topic, start]),
      [['twofold', 2]],
    )
  })

  test('the gaps that transactions leave in a copy are no deleted records', async t => {
    const to = targetAt(there.cluster.url)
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
    await there.configure('gaps', { 'share.auto.offset.reset': 'earliest' })
    const member = await Member.join(t, there, 'gaps')
    assert.deepEqual(
      (await member.take(2)).map(({ offset }) => offset),
      [0, 4],
    )
    assert.partialDeepStrictEqual(await partitionOf(there, 'gaps'), { deleted: 0 })
  })

  test('a group that is at work in the target keeps its configs', async t => {
    for (const [scene, topic, limit] of [
      [here, 'old', '9'],
      [there, 'new', '3'],
    ] as const) {
      await createTopic(scene, topic)
      await scene.configure('both', { [LIMIT]: limit })
      await visit(await Member.join(t, scene, 'both', topic))
    }
    const output = await copy(`${from} --to ${there.cluster.url} --topic old`)
    assert.match(output, /group both: share\.delivery\.count\.limit is 3 at the target, and 9 by the source/)
    assert.equal((await configOf(there, 'both'))[LIMIT], '3')
  })

  test("a group's session is copied if the target's bounds allow it, and else named with the bound to change", async t => {
    const bounds = {
      'group.share.min.session.timeout.ms': 6_000,
      'group.share.min.heartbeat.interval.ms': 1_000,
    }
    const timing = { 'share.session.timeout.ms': '10000', 'share.heartbeat.interval.ms': '2000' }
    const timingAtTarget = async () =>
      Object.entries(await configOf(there, 'brisk')).filter(([name]) => name in timing)
    await here.write('PATCH', '/configs', { config: bounds })
    await visit(await Member.ofNewGroup(t, here, 'brisk', { config: { [LIMIT]: '4' } }))
    await here.configure('brisk', timing)
    const line = `${from} --to ${there.cluster.url} --topic brisk`

    assert.match(
      await copy(line),
      /group brisk: share\.heartbeat\.interval\.ms=2000 and share\.session\.timeout\.ms=10000 are left out: .*group\.share\.min\./,
    )
    assert.deepEqual(await timingAtTarget(), [])
    assert.equal((await configOf(there, 'brisk'))[LIMIT], '4')

    await there.write('PATCH', '/configs', { config: bounds })
    assert.doesNotMatch(await copy(line), /left out/)
    assert.deepEqual(Object.fromEntries(await timingAtTarget()), timing)
  })

  test("a session that is within Kafka's bounds, but not the target's, does not end the copy", async t => {
    await there.write('PATCH', '/configs', { config: { 'group.share.max.session.timeout.ms': 50_000 } })
    await makeBusy(t, 'patient', { 'share.session.timeout.ms': '55000' })
    assert.match(
      await copy(`${from} --to ${there.cluster.url} --topic patient --topic dlq.patient --finish`),
      /group patient: share\.session\.timeout\.ms=55000 is left out: .*group\.share\.max\.session\.timeout\.ms/,
    )
    await assertCopied(t, there, 'patient')
  })

  test('a share group and a consumer group do not get one id, in either direction', async t => {
    await visit(await Member.ofNewGroup(t, here, 'taken'))
    await visit(await Member.ofNewGroup(t, there, 'shared'))
    for (const [{ cluster }, groupId, topic] of [
      [there, 'taken', 'shared'],
      [here, 'shared', 'taken'],
    ] as const) {
      const admin = clientOf([`localhost:${cluster.kafkaPorts[0]}`]).admin()
      await admin
        .setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '0' }] })
        .finally(() => admin.disconnect())
    }
    const line = `${from} --to ${there.cluster.url} --topic taken --group`
    assert.match(
      await refusedCopy(`${line} taken`),
      /share group taken cannot be created: a consumer group has its id/,
    )
    assert.match(
      await refusedCopy(`${line} shared`),
      /consumer group shared cannot be created: a share group has its id/,
    )
  })

  test('states are refused for a topic that is no copy, and with ranges that make no sense', async t => {
    await createTopic(here, 'a-copy', { 'dmq.copy.of': 'test' })
    await visit(await Member.ofNewGroup(t, here, 'live'))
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
      const answer = await ask('POST', `${here.cluster.storage[0]!.url}/api/v1/storage/copied-shares`, body)
      assert.match(answer.body.error.message, why)
    }
  })
})
