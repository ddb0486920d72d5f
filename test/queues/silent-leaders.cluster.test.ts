// A leader dies between two requests of one page, before the cluster knows of it. Its silence must not pass for "no jobs".

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { connect } from '../../src/clients/queue-library/index.ts'
import * as messages from '../../src/shared/protocol/peers/messages.ts'
import { PeerClient } from '../../src/storage-node/broker/peer-client.ts'
import { TopicSource } from '../../src/storage-node/jobs/sources/topic-source.ts'
import { ask } from '../harness/http.ts'
import { sharedScene } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'

/** Lets the next `requests` for records go unanswered. */
function silence(t: TestContext, requests = Number.POSITIVE_INFINITY): { requests: number } {
  const left = { requests }
  const { ask: askPeer } = PeerClient.prototype
  t.mock.method(
    PeerClient.prototype,
    'ask',
    async function (this: PeerClient, ...given: Parameters<typeof askPeer>) {
      return given[1].name === messages.peekRecords.name && left.requests-- > 0
        ? null
        : askPeer.apply(this, given)
    },
  )
  return left
}

describe('a leader that does not give its records', () => {
  const shared = sharedScene(1)
  const urlOf = () => shared.scene.cluster.storage[0]!.url

  for (const state of ['unfinished', 'retrying'] as const)
    test(`makes a search of the ${state} jobs say so, and their purge fail`, async t => {
      const queue = await queueIn(shared.scene, state, 'plain')
      await queue.send(['a', 'b'], 'gone')
      await queue.fail(1)
      silence(t)
      assert.equal((await queue.page({ state, key: 'gone' })).isComplete, false)
      assert.equal((await queue.page({ state })).isComplete, state === 'retrying')
      const change = { action: 'purge', state, filter: { key: 'gone' } }
      const { body } = await ask('POST', `${urlOf()}/api/v1/storage/queues/${state}/change-jobs`, change)
      assert.equal(body.error?.code, 'LEADER_NOT_AVAILABLE')
    })

  test('makes a retry of dead jobs say that it has not met all', async t => {
    const queue = await queueIn(shared.scene, 'dead', 'plain')
    await queue.send(['a'])
    await shared.scene.kill(queue.name, 1)
    silence(t)
    t.mock.method(shared.scene.cluster.nodes.running[0]!.jobs.receiver, 'receive', async () => [])
    const { staysDead } = await queue.changeAll({ action: 'retry', state: 'dead' })
    assert.match(`${staysDead.stalled}`, /cannot be taken now/)
  })

  test('makes a list that could not learn its end say so, and its cursor stays valid', async t => {
    const queue = await queueIn(shared.scene, 'endless', 'plain')
    await queue.send(['a', 'b'])
    const { count } = TopicSource.prototype
    t.mock.method(TopicSource.prototype, 'count').mock.mockImplementationOnce(async function (
      this: TopicSource,
    ) {
      const facts = await count.call(this)
      return { ...facts, partitions: facts.partitions.map(one => ({ ...one, end: null })) }
    })
    const { next, isComplete } = await queue.page({ limit: 1 })
    assert.equal((await queue.page({ after: next })).jobs[0]!.id, 'b')
    assert.equal(isComplete, false)
  })

  test('makes a loop over the jobs wait, at its first page and at a later one', async t => {
    const queue = await queueIn(shared.scene, 'waits', 'plain')
    await queue.send(named('a', 150))
    await using connection = connect({ urls: urlOf(), timeoutMs: 150_000 })
    const silent = silence(t, 4)
    const ids: unknown[] = []
    for await (const { id } of connection.queue(queue.name).jobs())
      if (ids.push(id) === 100) silent.requests = 4
    assert.deepEqual(ids, named('a', 150))
  })

  test('makes a loop over the jobs fail after timeoutMs', async t => {
    const queue = await queueIn(shared.scene, 'fails', 'plain')
    await queue.send(['a'])
    await using connection = connect({ urls: urlOf(), timeoutMs: 150_000 })
    silence(t)
    const list = connection.queue(queue.name).jobs()
    assert.equal((await list).isComplete, false)
    // The loop fails without another request, so the nodes of this thread never see the leap.
    let now = performance.now()
    const clock = t.mock.method(performance, 'now', () => (now += 150_000))
    const failure = await Array.fromAsync(list).catch(error => error)
    clock.mock.restore()
    assert.equal(failure.code, 'LEADER_NOT_AVAILABLE')
  })
})
