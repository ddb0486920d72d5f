// The leader of a queue does not answer, before the cluster knows why. Its silence must not pass for "no jobs".

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import type { CallName } from '../../src/storage-node/jobs/leader/leader-client.ts'
import { startCluster } from '../../src/testing/index.ts'
import { copy, refusedCopy } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { sharedScene } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'

describe('a leader that does not answer', () => {
  const shared = sharedScene(1)
  const urlOf = () => shared.scene.cluster.storage[0]!.url

  /** Lets the next `requests` to the leader go unanswered; with `call`, only those of that kind. */
  function silence(
    t: TestContext,
    requests = Number.POSITIVE_INFINITY,
    call?: CallName,
  ): { requests: number } {
    const left = { requests }
    const { leaders } = shared.scene.cluster.nodes.running[0]!.jobs
    const askLeader = leaders.ask.bind(leaders)
    t.mock.method(leaders, 'ask', async (...given: Parameters<typeof askLeader>) =>
      (call ?? given[0]) === given[0] && left.requests-- > 0 ? UNKNOWN : askLeader(...given),
    )
    return left
  }

  test('makes a search and a purge fail', async t => {
    const queue = await queueIn(shared.scene, 'silent')
    await queue.send(['a', 'b'], 'gone')
    silence(t)
    const url = `${urlOf()}/api/v1/storage/queues/silent`
    const change = { action: 'purge', state: 'unfinished', filter: { key: 'gone' } }
    const answers = [
      await ask('GET', `${url}/search?key=gone`),
      await ask('POST', `${url}/change-jobs`, change),
    ]
    assert.deepEqual(
      answers.map(({ body }) => body.error?.code ?? body),
      Array(2).fill('COORDINATOR_NOT_AVAILABLE'),
    )
  })

  test('makes a loop over the jobs wait, at its first page and at a later one', async t => {
    const queue = await queueIn(shared.scene, 'waits')
    await queue.send(named('a', 150))
    await using connection = connect({ urls: urlOf(), timeoutMs: 150_000 })
    const silent = silence(t, 4)
    const ids: unknown[] = []
    for await (const { id } of connection.queue(queue.name).jobs())
      if (ids.push(id) === 100) silent.requests = 4
    assert.deepEqual(ids, named('a', 150))
    assert.ok(silent.requests < 0, 'a later page has met the silence')
  })

  test('keeps dmq copy --finish from opening its queue, which may have workers', async t => {
    await using target = await startCluster()
    const queue = await queueIn(shared.scene, 'moved')
    await queue.send(['a'])
    const source = `kafka://127.0.0.1:${shared.scene.cluster.kafkaPorts[0]}`
    const line = `--from ${source} --to ${target.restUrl} --topic moved --finish`
    const silent = silence(t, Number.POSITIVE_INFINITY, 'countWorkers')
    assert.match(await refusedCopy(line), /the queue moved has workers .* its leader there does not answer/)
    silent.requests = 0
    await copy(line)
    assert.equal((await target.jobs('moved')).length, 1)
  })
})
