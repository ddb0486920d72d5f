import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { redriveAll } from 'dmq-wire/rest/queue-counts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'

describe('the ids of unique jobs', () => {
  const shared = sharedScene(1)

  /** Sends each job by itself. */
  async function send(name: string, ...ids: string[]): Promise<string[]> {
    const outcomes: string[] = []
    for (const id of ids) {
      const changes = [{ add: { id, value: '1', replaces: ['completed', 'failed'], reserves: 'untilDone' } }]
      const [one] = (await shared.scene.atStorage('POST', `/queues/${name}/tracked/change`, { changes }))
        .results
      outcomes.push(one.error?.code ?? (one.duplicateOf ? 'duplicate' : 'stored'))
    }
    return outcomes
  }

  /** Resolves with the jobs, which run. */
  async function start(name: string, ...ids: string[]) {
    assert.deepEqual(new Set(await send(name, ...ids)), new Set(['stored']))
    return shared.scene.take(name, ids.length)
  }

  test('a full schedule leaves room to another, and loads although it has more ids than its node takes', async t => {
    const { scene } = shared
    for (const name of ['greedy', 'modest']) await scene.create({ name })
    // A job takes one place, and the reservation of its id another.
    scene.leaveRoom(t, 'greedy.scheduled', 200)
    const ids = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)
    const stored = async (name: string) =>
      (await send(name, ...ids(200))).filter(one => one === 'stored').length
    assert.deepEqual([await stored('greedy'), await stored('modest')], [100, 9])

    const { nodes } = scene.cluster
    const { schedules } = nodes.running[0]!.jobs
    Object.assign(schedules, { jobsMax: 5 })
    schedules.of(nodes.leaderOf('greedy.scheduled', 0)!)!.stop()
    assert.deepEqual(await send('greedy', '99', 'new'), ['duplicate', 'SCHEDULE_FULL'])
  })

  async function kill(name: string, ...ids: string[]) {
    const { scene } = shared
    const { dead } = await scene.describe(name)
    const jobs = await start(name, ...ids)
    await scene.acknowledge(name, { reject: jobs.map(({ receipt }) => ({ receipt })) })
    await until('they are dead', async () => (await scene.describe(name)).dead === dead! + ids.length)
  }

  test('a redrive brings back one job for each id, and counts the others', async () => {
    const { scene } = shared
    await scene.create({ name: 'redriven' })
    await kill('redriven', 'a', 'b')
    await kill('redriven', 'a')
    await start('redriven', 'b')
    const { reopened, idTaken } = await redriveAll(next =>
      scene.write('POST', '/queues/redriven/redrive', { ...(next && { next }) }),
    )
    assert.deepEqual({ reopened, idTaken }, { reopened: 1, idTaken: 2 })
    assert.deepEqual(await send('redriven', 'a'), ['duplicate'])
    await scene.accept('redriven', await scene.take('redriven', 1))
    assert.deepEqual(await send('redriven', 'a'), ['stored'])
  })

  test('a job of another queue on the topic takes no id of this one', async () => {
    const { scene } = shared
    await scene.create({ name: 'first' })
    await scene.create({ name: 'second', topic: 'first' })
    await start('second', 'a')
    assert.deepEqual([await send('first', 'a'), await send('second', 'a')], [['stored'], ['duplicate']])
  })
})
