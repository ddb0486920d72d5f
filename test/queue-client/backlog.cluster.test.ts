// Each test names its kind of queue: at 300 MB each, they are too slow for the runs of the gate on other kinds.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { served } from '../queues/queue-scene.ts'
import type { Kind } from './kind.ts'
import { failureOf, Scene } from './scene.ts'

/** Resolves with a new queue, and with the id of its oldest job, behind which lies more than a search reads. */
async function withBacklog(scene: Scene, kind: Kind) {
  const queue = scene.connect().queue(await scene.newQueue({ kind }))
  const id = await queue.send('withdrawn')
  for (let i = 0; i < 30; i++)
    await queue.sendMany(Array.from({ length: 10 }, () => ({ value: 'x'.repeat(1_000_000) })))
  return { queue, id }
}

test('a job of a direct queue is found by its id, however much was sent after it', async () => {
  await using scene = await Scene.start()
  const { queue, id } = await withBacklog(scene, 'direct')
  assert.equal((await queue.job(id))?.value, 'withdrawn')
  assert.deepEqual([await queue.retry(id), await queue.remove(id)], [false, true])
  assert.deepEqual([await queue.job(id), await queue.remove(id)], [null, false])
})

test('a plain job behind more records than a search reads is not taken for missing', async () => {
  await using scene = await Scene.start()
  const { queue, id } = await withBacklog(scene, 'plain')
  for (const call of ['job', 'retry', 'remove'] as const) {
    const { code, message } = await failureOf(queue[call](id))
    assert.equal(code, 'SEARCH_INCOMPLETE')
    assert.match(message, /not searched.*partition and offset/)
  }
  assert.equal(await queue.remove({ partition: 0, offset: 0 }), true)

  await queue.send('again', { id })
  await until('it is in the queue', () => queue.job({ partition: 0, offset: 301 }))
  const find = async (query: string) => {
    const url = `${scene.cluster.restUrl}/api/v1/metadata/queues/${queue.name}/job?id=${id}${query}`
    const { jobs, searchedBackTo } = await served(() => ask('GET', url))
    return { offsets: jobs.map((job: any) => job.offset), hasReadAllItMay: searchedBackTo !== null }
  }
  assert.deepEqual(await find(''), { offsets: [301], hasReadAllItMay: true })
  assert.deepEqual(await find('&first=true'), { offsets: [301], hasReadAllItMay: false })
  assert.equal((await queue.job(id))?.value, 'again')
  assert.equal(await queue.remove(id), true)
  assert.equal((await failureOf(queue.remove(id))).code, 'SEARCH_INCOMPLETE')

  // Records that are done hide no job that could run.
  await served(() => ask('POST', `${scene.cluster.restUrl}/api/v1/metadata/queues/${queue.name}/purge`, {}))
  assert.deepEqual([await queue.job('none'), await queue.remove('none')], [null, false])
})
