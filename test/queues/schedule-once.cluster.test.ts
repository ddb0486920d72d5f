import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import * as messages from '../../src/shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { LeaderClient } from '../../src/storage-node/kafka-api/leader-client.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const ALL = ['a', 'b', 'c']

describe('a schedule delivers each delayed record once', () => {
  const shared = sharedScene(1)
  const node = () => shared.scene.cluster.nodes.running[0]!
  const show = (name: string) => shared.scene.atStorage('GET', `/schedules/${name}.scheduled`)

  /** Three records wait. `makeDue` brings all of them into one round. */
  async function prepare(name: string) {
    const { scene } = shared
    await scene.create({ name })
    const dueAt = Math.floor(scene.cluster.nodes.expiryClock.epoch()) + 24 * HOUR_MS
    const headers = [{ name: 'dmq-deliver-at', value: `${dueAt}` }]
    await scene.send(
      `${name}.scheduled`,
      ALL.map(id => ({ key: id, value: id, headers })),
    )
    return {
      target: scene.cluster.nodes.leaderOf(name, 0)!,
      makeDue: () => scene.advance(Math.ceil(dueAt - scene.cluster.nodes.expiryClock.epoch())),
      cancel: () => scene.send(`${name}.scheduled`, [{ key: 'a', value: null }]),
    }
  }

  /** Resolves with the values in the topic when the schedule is done with all three. */
  async function delivered(name: string) {
    const { scene } = shared
    await until('the schedule is empty', async () => {
      const { count, lateMs } = await show(name)
      return count === 0 && lateMs === 0
    })
    return valuesOf(await scene.records(name)).sort()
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

  test('if a batch arrives after it was given up; a record that was cancelled meanwhile does not come', async t => {
    const { makeDue, cancel } = await prepare('late')
    const sent = loseResponse(t, 'isLate')
    const doubt = keepInDoubt(t)
    await makeDue()
    const arrive = await sent
    await cancel()
    doubt.restore()
    assert.deepEqual(await delivered('late'), ['b', 'c'])
    assert.equal((await arrive()).topics[0].partitions[0].errorCode, KAFKA_ERRORS.INVALID_PRODUCER_EPOCH)
  })

  test('if a record of the batch is cancelled and compacted away, and the target has forgotten the producer', async t => {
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
      const isCompacted = (await scene.records('expired.scheduled')).every(
        ({ key, value }) => key !== 'a' || value === null,
      )
      return isCompacted && target.activeProducers().length === 0
    })
    paused.mock.restore()
    doubt.restore()
    assert.deepEqual([await delivered('expired'), target.end], [ALL, 3])
  })

  test('if the topic has deleted the records before the schedule has heard of their arrival', async t => {
    const { makeDue, target } = await prepare('purged')
    const sent = loseResponse(t, 'arrives')
    const doubt = keepInDoubt(t)
    await makeDue()
    await sent
    await target.deleteBefore(3)
    doubt.restore()
    await until('the schedule is empty', async () => (await show('purged')).count === 0)
    assert.equal(target.end, 3)
  })
})
