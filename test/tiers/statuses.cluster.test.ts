// Jobs whose events are only in the bucket. Their statuses have all that they need.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, type Queue, Reject } from '../../packages/dmq-queue/src/index.ts'
import { storedStatus } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { PATIENTLY, QUIETLY } from '../queue-client/scene.ts'
import { startTiered, TIERED } from './scene.ts'

async function startWithQueue() {
  const cluster = await startTiered()
  await cluster.dmq('queue', 'create', 'mail', '--partitions', '1')
  await cluster.write('PATCH', '/topics/mail', { config: TIERED })
  const dmq = connect({ urls: cluster.storage[0]!.url, timeoutMs: PATIENTLY.withinMs })
  return {
    cluster,
    queue: dmq.queue<string>('mail'),
    async [Symbol.asyncDispose]() {
      await dmq.close()
      await cluster[Symbol.asyncDispose]()
    },
  }
}

/** Resolves with the id of the event's job, once it is one. */
async function publish(queue: Queue<string>, value: string): Promise<string> {
  await queue.publish(value)
  return until('the event is a job', async () => (await queue.jobs({ state: 'available' }))[0]?.id)
}

test('a job whose event was given up runs all the same', async () => {
  await using scene = await startWithQueue()
  const { cluster, queue } = scene
  const id = await publish(queue, 'lost')
  await cluster.evict('mail')
  const { topicId } = (await cluster.read('/topics/mail')).body
  for (const key of cluster.keys().filter(one => one.includes(topicId))) cluster.bucket.objects.delete(key)
  const { lost } = JSON.parse(await cluster.dmq('topic', 'damage', 'mail-0', '--give-up', '--json'))
  assert.equal(lost.length, 1)

  queue.work(({ value }) => `ran ${value}`)
  assert.equal(await queue.result(id), 'ran lost')
})

test('a failed job is retried while the bucket is down', async () => {
  await using scene = await startWithQueue()
  const { cluster, queue } = scene
  const id = await publish(queue, 'once')
  const failing = queue.work(() => Promise.reject(new Reject('no')), QUIETLY)
  await until('it is dead', async () => {
    const { dead, lag } = (await cluster.read('/queues/mail')).body
    return dead === 1 && lag === 0
  })
  await failing.stop()
  await cluster.evict('mail')
  cluster.bucket.isDown = true

  assert.equal(await queue.retry(id), true)
  assert.deepEqual([(await queue.counts()).dead, (await storedStatus(queue, id))?.state], [0, 'waiting'])
})

test('a schedule cannot be tiered, and the refusal says what can', async () => {
  await using scene = await startWithQueue()
  await scene.queue.send('any')
  await assert.rejects(
    scene.cluster.dmq('topic', 'alter', 'mail.scheduled', '-c', 'remote.storage.enable=true'),
    /is the schedule of mail.*mail itself can/,
  )
})
