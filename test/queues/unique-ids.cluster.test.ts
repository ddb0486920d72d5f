import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { redriveAll } from '../../src/shared/protocol/rest/queue-counts.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'

describe('the ids of unique jobs', () => {
  const shared = sharedScene(1)
  const show = (name: string) => shared.scene.atStorage('GET', `/schedules/${name}.scheduled`)

  async function send(name: string, ...ids: string[]): Promise<string[]> {
    const jobs = ids.map(id => ({ id, value: '1', unique: 'untilDone' }))
    const { results } = await shared.scene.atStorage('POST', `/schedules/${name}.scheduled/unique`, { jobs })
    return results.map((one: any) => one.error?.code ?? (one.isDuplicate ? 'duplicate' : 'stored'))
  }

  /** Resolves with the jobs, which run, when their ids have markers. */
  async function start(name: string, ...ids: string[]) {
    assert.deepEqual(new Set(await send(name, ...ids)), new Set(['stored']))
    const jobs = await shared.scene.take(name, ids.length)
    await until('their markers', async () => (await show(name)).count === 0)
    return jobs
  }

  test('a finished job gives its room back before any kind of job is refused, and an unfinished one keeps it', async t => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'busy' })
    scene.leaveRoom(t, 'busy.scheduled', 4)
    const jobs = await start('busy', 'a', 'b', 'c', 'd')
    assert.deepEqual(await send('busy', 'e'), ['SCHEDULE_FULL'])

    await scene.accept('busy', [jobs[1]!])
    assert.deepEqual(await send('busy', 'e', 'a'), ['stored', 'duplicate'])
    await scene.accept('busy', [jobs[2]!])
    await scene.send('busy.scheduled', [
      { key: 'f', value: '1', headers: [{ name: 'dmq-delay-ms', value: '1d' }] },
    ])
    await scene.accept('busy', [jobs[3]!])
    await scene.atStorage('PUT', '/schedules/busy.scheduled/repeats', {
      name: 'g',
      value: '1',
      cron: '0 0 29 2 *',
    })
    assert.deepEqual(await send('busy', 'h'), ['SCHEDULE_FULL'])
  })

  test('a full schedule leaves room to another, and loads although it has more ids than its node takes', async t => {
    const { scene } = shared
    for (const name of ['greedy', 'modest']) await scene.createOnTopic({ name })
    scene.leaveRoom(t, 'greedy.scheduled', 100)
    const ids = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)
    const stored = async (name: string) =>
      (await send(name, ...ids(200))).filter(one => one === 'stored').length
    assert.deepEqual([await stored('greedy'), await stored('modest')], [100, 10])

    const { nodes } = scene.cluster
    const { schedules } = nodes.running[0]!.jobs
    await until('their markers', async () => (await show('greedy')).takenIds === 100)
    Object.assign(schedules, { jobsMax: 5 })
    schedules.of(nodes.leaderOf('greedy.scheduled', 0)!)!.stop()
    assert.deepEqual(await send('greedy', '99', 'new'), ['duplicate', 'SCHEDULE_FULL'])
  })

  test('while room is short, finished jobs give theirs back within a minute, without a send', async t => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'short' })
    const jobs = await start('short', 'a', 'b')
    await scene.accept('short', [jobs[0]!])
    await scene.advance(60_000)
    assert.equal((await show('short')).takenIds, 2)
    scene.leaveRoom(t, 'short.scheduled', 1)
    await until('the marker of the finished job is gone', async () => {
      await scene.advance(1_000)
      return (await show('short')).takenIds === 1
    })
  })

  async function kill(name: string, ...ids: string[]) {
    const { scene } = shared
    const { dead } = await scene.describe(name)
    const jobs = await start(name, ...ids)
    await scene.acknowledge(name, { reject: jobs.map(({ receipt }) => ({ receipt })) })
    await until('they are dead', async () => (await scene.describe(name)).dead === dead! + ids.length)
    return jobs.map(({ partition, offset }) => ({ partition, offset }))
  }

  const retry = async (name: string, position: object) => {
    const url = `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/${name}/retry`
    const { body } = await ask('POST', url, position)
    return body.error?.code ?? body.isChanged
  }

  test('a dead job that is retried takes its id again, or is refused while a newer job has it', async () => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'retried' })
    const [dead] = await kill('retried', 'a')
    const newer = await start('retried', 'a')
    assert.equal(await retry('retried', dead!), 'JOB_ID_TAKEN')
    await scene.accept('retried', newer)
    assert.equal(await retry('retried', dead!), true)
    assert.deepEqual(await send('retried', 'a'), ['duplicate'])
    await scene.accept('retried', await scene.take('retried', 1))
    assert.deepEqual(await send('retried', 'a'), ['stored'])
  })

  test('a redrive brings back one job for each id, also as a new record, and counts the others', async () => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'redriven' })
    await kill('redriven', 'gone')
    await scene.cluster.nodes.leaderOf('redriven', 0)!.deleteBefore(1)
    await kill('redriven', 'a', 'b')
    await kill('redriven', 'a')
    await start('redriven', 'b')
    const { reopened, appended, idTaken } = await redriveAll(next =>
      scene.write('POST', '/queues/redriven/redrive', { append: true, ...(next && { next }) }),
    )
    assert.deepEqual({ reopened, appended, idTaken }, { reopened: 1, appended: 1, idTaken: 2 })
    assert.deepEqual(await send('redriven', 'a', 'gone'), ['duplicate', 'duplicate'])
    await scene.accept('redriven', await scene.take('redriven', 2))
    assert.deepEqual(await send('redriven', 'a', 'gone'), ['stored', 'stored'])
  })

  test('a dead job of another queue on the topic takes no id of this one', async () => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'first' })
    await scene.createOnTopic({ name: 'second', topic: 'first' })
    await scene.accept('first', await start('first', 'a'))
    const work = (action: string, body: object) => scene.atStorage('POST', `/queues/second/${action}`, body)
    const [{ receipt, partition, offset }] = (
      await work('receive', { topic: 'first', worker: 'w', waitMs: 60_000 })
    ).records
    await work('acknowledge', { reject: [{ receipt }] })
    await until('it is dead', async () => (await scene.describe('second')).dead === 1)
    assert.equal(await retry('second', { partition, offset }), true)
    assert.deepEqual(await send('first', 'a'), ['stored'])
  })
})
