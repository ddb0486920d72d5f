// A share group becomes a queue. `test/releases/` has the same with all that older releases have stored.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { queueLogConfig } from '../../src/shared/metadata/schedule-topic.ts'
import { listOldRecords } from '../../src/shared/protocol/peers/messages.ts'
import { PeerClient, UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { reservationOf, reservedUntil } from '../../src/storage-node/jobs/log/id-holders.ts'
import { skipUnread } from '../../src/storage-node/jobs/subscription/operations.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { createTopic, Member, TAKES_LETTERS } from '../kafka/share-group.ts'
import { DeliveryScene, headersOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)
const withId = (id: string, value = id) => ({ value, headers: [{ name: 'dmq-job-id', value: id }] })

const backoffOf = (ms: number) => ({
  'share.release.backoff.mode': 'fixed',
  'share.release.backoff.ms': `${ms}`,
  'share.release.backoff.max.ms': `${ms}`,
})

describe('a queue that takes over from its share group', () => {
  const shared = sharedScene(1)

  async function groupOf(t: TestContext, name: string, config: Record<string, string> = {}) {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, name, { config })
    const share = () => {
      const { running, image } = scene.cluster.nodes
      return running[0]!.jobs.shares.loaded({ group: name, topicId: image.topic(name)!.id, partition: 0 })!
    }
    async function becomeQueue() {
      await member.leave()
      const queue = await queueWithLeaderIn(scene, name)
      const ended = () =>
        until('the take-over has ended', async () => {
          const cursor = await queue.leader()?.dispatch.subscription.cursor.known()
          return cursor != null && cursor.takeOver === undefined
        })
      /** Runs so many jobs, and checks that no other is left. */
      async function run(count: number): Promise<unknown[]> {
        const jobs = []
        while (jobs.length < count) {
          const some = await scene.take(name, Math.min(500, count - jobs.length))
          await scene.accept(name, some)
          jobs.push(...some)
        }
        await ended()
        assert.deepEqual(await scene.receive(name), [])
        return valuesOf(jobs)
      }
      return { ...queue, ended, run, bounce: () => scene.bounce(1, [name, `${name}.scheduled`]) }
    }
    const send = (records: (string | object)[]) => scene.send(name, records)
    async function kill(records: (string | object)[]): Promise<void> {
      await send(records)
      await member.acknowledge('reject', await member.take(records.length))
      await scene.arrived(`dlq.${name}`, records.length)
    }
    return { member, share, becomeQueue, send, kill }
  }

  /** The leaders of the topic do not say what is unfinished. */
  function silence(t: TestContext, isSilent = () => true) {
    const { askLeaders } = PeerClient.prototype
    return t.mock.method(
      PeerClient.prototype,
      'askLeaders',
      function (this: PeerClient, items: any[], call: any) {
        return call.message === listOldRecords && isSilent()
          ? Promise.resolve(items.map(() => UNKNOWN))
          : askLeaders.call(this, items, call)
      },
    ).mock
  }

  test('each unfinished record becomes a job with its id, its attempts, its failure and its due time', async t => {
    const { scene } = shared
    const { member, ...group } = await groupOf(t, 'plain', backoffOf(5 * HOUR_MS))
    await group.send(['done', withId('retrying'), 'done too', 'unread'])
    const [done, retrying, doneToo] = await member.take(3)
    await member.acknowledge('accept', [done!, doneToo!])
    await member.acknowledge('release', [retrying!])
    const { dueAt } = group.share().partition.state.jobs.get(1) as { dueAt: number }

    const queue = await group.becomeQueue()
    await queue.ended()
    const { jobs } = await queue.read({ ids: ['0-0', 'retrying', '0-3'] })
    assert.deepEqual(
      jobs.map(job => job && [job.state, job.attempts, job.failures.at(-1)?.reason, job.dueAt]),
      [null, ['delayed', 1, 'it was released', dueAt], ['waiting', 0, undefined, null]],
    )
    assert.equal(group.share().partition.state.jobs.size, 0, 'the group has forgotten them')
    assert.deepEqual(await queue.run(1), ['unread'])
    await scene.advance(6 * HOUR_MS)
    const [retried] = await scene.take('plain', 1)
    assert.deepEqual([retried!.value, headersOf(retried!)['dmq-run-id']], ['retrying', 'retrying'])
  })

  const later = (key: string) => ({
    key,
    value: '1',
    headers: [{ name: 'dmq-delay-ms', value: `${HOUR_MS}` }],
  })

  test('a cancel reaches a delayed record from the queue with its name, and says so from a further one', async t => {
    const { scene } = shared
    const first = await (await groupOf(t, 'reminders')).becomeQueue()
    await scene.configure('texts', { 'share.auto.offset.reset': 'earliest' })
    await scene.send('reminders', ['1'])
    const member = await Member.join(t, scene, 'texts', 'reminders')
    await member.run(1)
    await member.leave()
    const further = await queueWithLeaderIn(scene, 'texts', { topic: 'reminders' })
    await scene.send('reminders.scheduled', [later('a')])
    const count = async () => (await scene.write('GET', '/schedules/reminders.scheduled')).count

    const [refused, other] = await further.change([{ unschedule: { id: 'a' } }, { unschedule: { id: 'b' } }])
    assert.match(refused.error.message, /dmq topic delayed reminders --cancel a$/)
    assert.deepEqual([other.error, await count()], [undefined, 1])
    await first.change([{ unschedule: { id: 'a' } }])
    assert.equal(await count(), 0)
  })

  test('a purge takes the delayed jobs of an older release, and a removal does not call them unknown', async t => {
    const { scene } = shared
    const group = await groupOf(t, 'old-delays')
    await group.send(['1'])
    await group.member.run(1)
    await (await group.becomeQueue()).ended()
    const keyed = (id: string, key: string) => ({
      ...later(id),
      headers: [...later(id).headers, { name: 'dmq-key', value: key }],
    })
    await scene.send('old-delays.scheduled', [keyed('a', 'k'), keyed('b', 'other'), later('c')])
    await using dmq = connect({ urls: scene.cluster.storage[0]!.url })
    const queue = dmq.queue('old-delays')
    await assert.rejects(queue.remove('a'), /delayed record.*--cancel a/)
    assert.match(await scene.cluster.dmq('queue', 'purge', 'old-delays').catch(String), /3 scheduled/)
    const counts = [
      await queue.purge({ state: 'dead' }),
      await queue.purge({ key: 'k' }),
      await queue.purge(),
    ]
    assert.deepEqual(counts, [0, 1, 2])
    assert.equal((await scene.write('GET', '/schedules/old-delays.scheduled')).count, 0)
  })

  test('the reserved id of a delayed unique job moves with it', async t => {
    const { scene } = shared
    const group = await groupOf(t, 'moved')
    const queue = await group.becomeQueue()
    await scene.send('moved.scheduled', [later('a')])
    const { store } = queue.leader()
    const [{ dueAt }] = (await scene.write('GET', '/schedules/moved.scheduled?id=a')).jobs
    const note = { name: reservationOf('a'), value: 'a', expiresAt: dueAt + 5_000, sortKey: null, addedAt: 0 }
    await store.write(transaction => transaction.setNote(note.name, note))
    await using connection = connect({ urls: scene.cluster.storage[0]!.url })
    await connection.queue('moved').reschedule('a', { at: dueAt - HOUR_MS / 2 })
    assert.equal(reservedUntil(store.table, 'a'), dueAt - HOUR_MS / 2 + 5_000)
  })

  test('a group with members stays one', async t => {
    await groupOf(t, 'busy')
    await assert.rejects(shared.scene.create({ name: 'busy' }), /share consumers|members/)
  })

  test('a group whose members are away becomes a queue only by the word of an operator', async t => {
    const { cluster } = shared.scene
    const group = await groupOf(t, 'away')
    await group.send(['1'])
    await group.member.run(1)
    await group.member.leave()
    await using connection = connect({ urls: cluster.storage[0]!.url })
    await assert.rejects(connection.createQueue('away'), /dmq queue create away --yes/)
    await assert.rejects(cluster.dmq('queue', 'create', 'away'), /is a share group/)
    await cluster.dmq('queue', 'create', 'away', '--yes')
    await connection.createQueue('away')
  })

  test('a filter drops no record that the group had before', async t => {
    const { scene } = shared
    const { member, ...group } = await groupOf(t, 'filtered')
    await group.send(['done', 'no JSON', '{"n":1}'])
    await member.run(1)
    const queue = await group.becomeQueue()
    await queue.ended()
    await scene.known(scene.create({ name: 'filtered', where: 'n = 2' }))
    await group.send(['{"n":3}', '{"n":2}'])
    assert.deepEqual(await queue.run(3), ['no JSON', '{"n":1}', '{"n":2}'])
  })

  test('a new leader goes on where the last one has ended, and counts say until then that they lack jobs', async t => {
    const { scene } = shared
    const { member, ...group } = await groupOf(t, 'large')
    const values = numbers(3 * READY_MAX)
    await group.send(values)
    const records = await member.take(2 * READY_MAX)
    const isLeft = (_: unknown, i: number) => i % 4 !== 0
    await member.acknowledge(
      'accept',
      records.filter((one, i) => !isLeft(one, i)),
    )
    await member.acknowledge('release', records.filter(isLeft))

    const { nodes } = scene.cluster
    const jobsOf = () =>
      [...nodes.running[0]!.jobs.schedules.all].find(({ queue }) => queue?.store.queue === 'large')?.queue
        ?.store.table
    const away = silence(t, () => (jobsOf()?.count('ready') ?? 0) > 0)
    const queue = await group.becomeQueue()
    await until('some are jobs', async () => (await queue.read({})).counts.waiting > 0)
    assert.equal((await scene.write('GET', '/queues/large')).isComplete, false)
    await assert.rejects(skipUnread(queue.leader().dispatch.subscription, {}), /still taking over/)
    away.restore()
    await queue.bounce()
    const { available, unread } = await scene.describe('large')
    assert.deepEqual([available >= 1_500, available + unread!], [true, 2_500])
    assert.deepEqual(
      await queue.run(2_500),
      values.filter((value, i) => i >= records.length || isLeft(value, i)),
    )
  })

  test('a long id, a large record and records with one id all run', async t => {
    const { member, ...group } = await groupOf(t, 'odd')
    const large = 'v'.repeat(1_047_000)
    await group.send([withId('i'.repeat(600), 'long'), withId('same', 'first'), withId('same', 'second')])
    await group.send([large])
    await member.acknowledge('release', await member.take(1))
    assert.deepEqual(await (await group.becomeQueue()).run(4), ['long', 'first', 'second', large])
  })

  for (const copies of [true, false])
    test(`a record that has died comes back by a redrive; its dead letter has a copy: ${copies}`, async t => {
      const { scene } = shared
      const name = `dead-${copies}`
      const group = await groupOf(t, name, { 'errors.deadletterqueue.copy.record.enable': `${copies}` })
      await group.kill(['a', 'b'])
      const queue = await group.becomeQueue()
      await scene.untilDead(name, 2)
      await scene.cluster.dmq('job', 'retry', name, '0-1')
      await queue.redrive()
      const jobs = await scene.take(name, 2)
      assert.deepEqual(
        jobs.map(job => [job.value, headersOf(job)['dmq-run-id']]),
        [
          ['b', '0-1'],
          ['a', '0-0'],
        ],
      )
      await scene.untilDead(name, 0)
    })

  test('each death gives one dead job, which is kept no longer than its dead letter', async t => {
    const { scene } = shared
    const group = await groupOf(t, 'old')
    await group.kill(['"plain"', withId('a', '"first"'), withId('a', '"second"')])
    const { key, value, headers } = (await scene.records('dlq.old'))[1]!
    await scene.send('dlq.old', [{ key, value, headers }])
    await scene.cluster.dmq('topic', 'alter', 'dlq.old', '--config', `retention.ms=${720 * HOUR_MS}`)

    const inner = await group.becomeQueue()
    await using connection = connect({ urls: scene.cluster.storage[0]!.url })
    const queue = connection.queue('old')
    const dead = await Array.fromAsync(queue.jobs({ state: 'dead' }))
    assert.deepEqual(dead.map(({ id, value, attempts }) => [id, value, attempts]).reverse(), [
      ['0-0', 'plain', 1],
      ['a', 'first', 1],
      ['a', 'second', 1],
    ])
    assert.equal(new Set(dead.map(({ runId }) => runId)).size, 3)
    assert.equal((await scene.describe('old')).settings!.deadMs, 720 * HOUR_MS)
    await queue.remove({ partition: 0, offset: 0 })
    await inner.bounce()
    await inner.redrive()
    assert.deepEqual((await inner.run(2)).sort(), ['"first"', '"second"'])
  })

  test('a full node says that it lacks dead jobs, and a purge makes room for those without bringing any back', async t => {
    const { scene } = shared
    const group = await groupOf(t, 'crowded')
    await group.kill(numbers(300))
    await createTopic(scene, 'crowded.scheduled', queueLogConfig('crowded'))
    await scene.leaderOf('crowded.scheduled')
    scene.leaveRoom(t, 'crowded.scheduled', 200)
    t.mock.method(scene.cluster.nodes.running[0]!.jobs.schedules, 'freeCapacity', async () => {})
    await group.becomeQueue()
    await using connection = connect({ urls: scene.cluster.storage[0]!.url })
    const queue = connection.queue('crowded')
    await until('the node is full', async () =>
      /no room/.test(await scene.cluster.dmq('explain', 'queue', 'crowded')),
    )
    const { dead, isComplete } = await queue.counts()
    assert.ok(dead! > 0 && dead! < 300 && !isComplete, `${dead} are dead`)
    const purged = await queue.purge({ state: 'dead' })
    scene.leaveRoom(t, 'crowded.scheduled', 1_000)
    await until('all are read', async () => (await queue.counts()).isComplete)
    assert.equal(purged + (await queue.counts()).dead!, 300)
  })
})

describe('the raise to metadata.version 22', () => {
  /** Stores what `dmq queue create` of release 0.8 has. */
  async function oldQueue(scene: DeliveryScene, name: string, topic = name): Promise<void> {
    if (topic === name) {
      await createTopic(scene, name)
      await createTopic(scene, `${name}.scheduled`, queueLogConfig(name))
    }
    await createTopic(scene, `dlq.${name}`, TAKES_LETTERS)
    await scene.configure(name, oldConfigOf(name))
  }

  const oldConfigOf = (name: string) => ({
    'errors.deadletterqueue.copy.record.enable': 'true',
    'errors.deadletterqueue.topic.name': `dlq.${name}`,
    'share.auto.offset.reset': 'earliest',
    'share.isolation.level': 'read_committed',
    'share.release.backoff.mode': 'exponential',
  })

  test('keeps no queue a share group while it cannot tell what jobs that has', async () => {
    await using cluster = await InnerCluster.start(0, {}, { level: 20 })
    await cluster.write('PATCH', '/configs', { group: 'kept', config: oldConfigOf('kept') })
    await assert.rejects(
      cluster.dmq('features', 'upgrade', '--yes', '--share-group', 'kept'),
      /dmq features upgrade --to 21/,
    )
  })

  test('lists the queues and needs --yes; until then they rest, and afterwards those without share consumers are queues', async t => {
    await using cluster = await InnerCluster.start(1, {}, { level: 21 })
    const scene = new DeliveryScene(cluster)
    for (const name of ['mails', 'consumed', 'kept']) {
      await oldQueue(scene, name)
      await scene.send(name, ['"first"', '"second"'])
    }
    const member = await Member.join(t, scene, 'consumed')
    await member.run(1)
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const mails = connection.queue('mails')
    await assert.rejects(
      mails.send('early'),
      /rests until metadata.version is 22.*dmq features upgrade.*not stored/,
    )
    await assert.rejects(scene.receive('mails'), /dmq features upgrade/)
    assert.deepEqual((await scene.write('GET', '/queues')).awaitingMigration.sort(), [
      'consumed',
      'kept',
      'mails',
    ])
    assert.match(await cluster.dmq('explain', 'queue', 'mails').catch(String), /dmq features upgrade/)
    assert.match(await cluster.dmq('explain').catch(String), /no queue takes.*dmq features upgrade/s)
    await assert.rejects(cluster.dmq('features', 'upgrade'), /\nmails +mails .*--yes/s)
    assert.equal((await scene.write('GET', '/features')).features[0].finalized, 21)
    await assert.rejects(
      cluster.dmq('features', 'upgrade', '--yes', '--share-group', 'typo'),
      /expected one of: /,
    )

    await cluster.dmq('config', 'set', 'errors.deadletterqueue.topic.name.prefix=dead.')
    await cluster.dmq('features', 'upgrade', '--yes', '--share-group', 'kept')
    await mails.send('sent')
    assert.deepEqual(valuesOf(await scene.take('mails', 3)).sort(), ['"first"', '"second"', '"sent"'])
    assert.deepEqual(await member.run(1), ['"second"'])
    assert.deepEqual(await (await Member.join(t, scene, 'kept')).run(2), ['"first"', '"second"'])
    const { queues } = await scene.write('GET', '/queues')
    assert.deepEqual(
      queues.map(({ name }: { name: string }) => name),
      ['mails'],
    )
  })
})
