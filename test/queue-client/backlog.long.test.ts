import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ask } from '../../harness/http.ts'
import { until } from '../../harness/until.ts'
import { served } from '../queues/queue-scene.ts'
import { failureOf, Scene } from './scene.ts'

test('a job behind more records than a search reads is not taken for missing', async () => {
  await using scene = await Scene.start()
  const queue = scene.connect().queue(await scene.newQueue())
  const id = await queue.send('withdrawn')
  for (let i = 0; i < 30; i++)
    await queue.sendMany(Array.from({ length: 10 }, () => ({ value: 'x'.repeat(1_000_000) })))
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
