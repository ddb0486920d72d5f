import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import * as messages from '../../src/shared/protocol/peers/messages.ts'
import { changeAll } from '../../src/shared/protocol/rest/client/change-all.ts'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { PendingBatches } from '../../src/storage-node/delivery/schedule/pending-batches.ts'
import { ScheduleLeader } from '../../src/storage-node/delivery/schedule/schedule-leader.ts'
import { QueueJobs } from '../../src/storage-node/jobs/queue-jobs.ts'
import { LeaderClient } from '../../src/storage-node/kafka-api/leader-client.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const ALL = ['delayed', 'tick', 'unique']

describe('a schedule delivers each job once', () => {
  const shared = sharedScene(1)
  const node = () => shared.scene.cluster.nodes.running[0]!
  const show = (name: string) => shared.scene.atStorage('GET', `/schedules/${name}.scheduled`)

  /** A job of each kind waits. `makeDue` brings all of them into one round. */
  async function prepare(name: string) {
    const { scene } = shared
    await scene.createOnTopic({ name })
    const at = `/schedules/${name}.scheduled`
    const { nextRuns } = await scene.atStorage('PUT', `${at}/repeats`, {
      name: 'r',
      value: 'tick',
      every: '300d',
    })
    const [dueAt] = nextRuns
    await scene.atStorage('POST', `${at}/unique`, {
      jobs: [{ id: 'u', value: 'unique', unique: 'untilDone', deliverAt: dueAt }],
    })
    const headers = [{ name: 'dmq-deliver-at', value: `${dueAt}` }]
    await scene.send(`${name}.scheduled`, [{ key: 'd', value: 'delayed', headers }])
    return {
      target: scene.cluster.nodes.leaderOf(name, 0)!,
      makeDue: () => scene.advance(Math.ceil(dueAt - scene.cluster.nodes.expiryClock.epoch())),
      cancel: () => scene.send(`${name}.scheduled`, [{ key: 'd', value: null }]),
    }
  }

  /** Resolves with the values in the queue when the schedule is done with all three. */
  async function delivered(name: string) {
    const { scene } = shared
    await until('the schedule is empty', async () => {
      const { count, lateMs, takenIds } = await show(name)
      return count === 0 && lateMs === 0 && takenIds === 1
    })
    const records = await scene.records(name)
    const [{ lastRun }] = (await scene.atStorage('GET', `/schedules/${name}.scheduled/repeats`)).repeats
    assert.equal(records.find(({ value }) => value === 'tick')!.offset, lastRun.offset)
    await scene.atStorage('POST', `/schedules/${name}.scheduled/repeats/stop`, { name: 'r' })
    return valuesOf(records).sort()
  }

  /** The next batch to the target gets no response. It arrives at once, or when the result is called. */
  function loseResponse(t: TestContext, when: 'arrives' | 'isLate') {
    const { ask } = LeaderClient.prototype
    const sent = Promise.withResolvers<() => Promise<any>>()
    async function losing(this: LeaderClient, ...args: Parameters<typeof ask>) {
      if (args[1] !== produce) return ask.apply(this, args)
      mocked.mock.restore()
      if (when === 'arrives') await ask.apply(this, args)
      sent.resolve(() => ask.apply(this, args))
      return null
    }
    const mocked = t.mock.method(LeaderClient.prototype, 'ask', losing)
    return sent.promise
  }

  /** Until this is restored, no leader says what has become of a batch. */
  function keepInDoubt(t: TestContext) {
    const { peerClient } = node().broker
    const askOnce = peerClient.askOnce.bind(peerClient)
    return t.mock.method(peerClient, 'askOnce', (...args: Parameters<typeof askOnce>) =>
      args[1] === (messages.settleBatch as never) ? Promise.resolve(UNKNOWN) : askOnce(...args),
    ).mock
  }

  test('if the response of the target is lost', async t => {
    const { makeDue, target } = await prepare('lost')
    const sent = loseResponse(t, 'arrives')
    await makeDue()
    await sent
    assert.deepEqual([await delivered('lost'), target.end], [ALL, 3])
  })

  test('if its leader ends before it has written that they are delivered', async t => {
    const { makeDue } = await prepare('ended')
    const sent = loseResponse(t, 'arrives')
    keepInDoubt(t)
    await makeDue()
    await sent
    await shared.scene.bounce(1, ['ended', 'ended.scheduled'])
    assert.deepEqual(await delivered('ended'), ALL)
  })

  test('if a batch arrives after it was given up; a job that was cancelled meanwhile does not come', async t => {
    const { makeDue, cancel } = await prepare('late')
    const sent = loseResponse(t, 'isLate')
    const doubt = keepInDoubt(t)
    await makeDue()
    const arrive = await sent
    await cancel()
    doubt.restore()
    assert.deepEqual(await delivered('late'), ['tick', 'unique'])
    assert.equal((await arrive()).topics[0].partitions[0].errorCode, KAFKA_ERRORS.INVALID_PRODUCER_EPOCH)
  })

  test('if a job of the batch is cancelled and compacted away, and the target has forgotten the producer', async t => {
    const { scene } = shared
    const { makeDue, cancel, target } = await prepare('expired')
    await scene.known(scene.write('PATCH', '/topics/expired', { config: { 'retention.ms': '-1' } }))
    const config = { 'min.cleanable.dirty.ratio': '0' }
    await scene.known(scene.write('PATCH', '/topics/expired.scheduled', { config }))
    const sent = loseResponse(t, 'arrives')
    const doubt = keepInDoubt(t)
    await makeDue()
    await sent
    await cancel()
    // A scheduler that retries would stop a leap of the clock every 200 ms.
    const rounds = node().jobs.schedules.of(scene.cluster.nodes.leaderOf('expired.scheduled', 0)!)!
    rounds.stop()
    const paused = t.mock.method(node().jobs.schedules, 'of', () => null)
    await until('the producer is forgotten, and the schedule compacted', async () => {
      await scene.advance(13 * HOUR_MS)
      const isCompacted = !valuesOf(await scene.records('expired.scheduled')).includes('delayed')
      return isCompacted && target.activeProducers().length === 0
    })
    paused.mock.restore()
    doubt.restore()
    assert.deepEqual([await delivered('expired'), target.end], [ALL, 3])
  })

  test('and it is one job for an operator who removes it on its way', async t => {
    const { makeDue } = await prepare('removed')
    const sent = loseResponse(t, 'arrives')
    const doubt = keepInDoubt(t)
    await makeDue()
    await sent
    const searches = t.mock.method(QueueJobs.prototype, 'find').mock
    const removing = shared.scene.atStorage('POST', '/queues/removed/remove', { id: 'd' })
    await until('it has searched again', async () => searches.callCount() > 1)
    doubt.restore()
    const { job, isChanged } = await removing
    assert.deepEqual([job.state, isChanged, await delivered('removed')], ['available', true, ALL])
  })

  for (const when of ['arrives', 'isLate'] as const)
    test(`a purge takes the jobs of a batch that ${when === 'arrives' ? when : 'does not arrive'} meanwhile, and frees their ids`, async t => {
      const name = `cleared-${when}`
      const { makeDue } = await prepare(name)
      await shared.scene.atStorage('POST', `/schedules/${name}.scheduled/repeats/stop`, { name: 'r' })

      const sent = loseResponse(t, when)
      const doubt = keepInDoubt(t)
      await makeDue()
      await sent
      const looks = t.mock.getter(PendingBatches.prototype, 'all').mock

      const purging = changeAll(body => shared.scene.write('POST', `/queues/${name}/change-jobs`, body), {
        action: 'purge',
        state: 'unfinished',
      })
      await until('it waits for the batch', async () =>
        looks.calls.some(({ stack }) => stack.stack!.includes('haveArrived')),
      )
      doubt.restore()
      await purging

      const { lag, schedule } = await shared.scene.atStorage('GET', `/queues/${name}`)
      assert.deepEqual([lag, schedule.count, (await show(name)).takenIds], [0, 0, 0])
    })

  test('a purge does not count the jobs that set out for their topic while it reads them', async t => {
    const { makeDue } = await prepare('setting-out')
    await shared.scene.atStorage('POST', '/schedules/setting-out.scheduled/repeats/stop', { name: 'r' })
    const sent = loseResponse(t, 'arrives')
    const doubt = keepInDoubt(t)
    const { recordsOf } = ScheduleLeader.prototype
    async function meanwhile(this: ScheduleLeader, ...given: Parameters<typeof recordsOf>) {
      reading.mock.restore()
      const records = await recordsOf.apply(this, given)
      await makeDue()
      await sent
      return records
    }
    const reading = t.mock.method(ScheduleLeader.prototype, 'recordsOf', meanwhile)

    const { changed } = await changeAll(
      body => shared.scene.write('POST', '/queues/setting-out/change-jobs', body),
      { action: 'purge', state: 'scheduled' },
    )
    doubt.restore()
    const values = valuesOf(await shared.scene.records('setting-out')).sort()
    assert.deepEqual([changed, values], [0, ['delayed', 'unique']])
  })

  test('if the queue has deleted the jobs before the schedule has heard of their arrival', async t => {
    const { makeDue, target } = await prepare('purged')
    const sent = loseResponse(t, 'arrives')
    const doubt = keepInDoubt(t)
    await makeDue()
    await sent
    await target.deleteBefore(3)
    const define = { name: 'r', value: 'tick', every: '300d' }
    const { isChanged } = await shared.scene.atStorage('PUT', '/schedules/purged.scheduled/repeats', define)
    doubt.restore()
    await until('the schedule is empty', async () => (await show('purged')).count === 0)
    assert.deepEqual([isChanged, target.end], [false, 3])
  })
})
