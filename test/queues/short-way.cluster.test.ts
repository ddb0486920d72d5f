import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { until } from '../harness/until.ts'
import { type DeliveryScene, sharedScene } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'

/** Returns the sum of all samples of a metric whose lines match. */
async function metricAt(url: string, line: RegExp): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n').filter(one => line.test(one))
  return lines.reduce((sum, one) => sum + Number(one.split(' ').at(-1)), 0)
}

function syncsAt(scene: DeliveryScene): Promise<number> {
  return metricAt(scene.cluster.storage[0]!.url, /^dmq_records_sync_duration_seconds_count/)
}

async function untilWaiting(scene: DeliveryScene, name: string, worker: string): Promise<void> {
  await until('the worker waits', async () =>
    (await scene.describe(name)).workers.some(one => one.name === worker),
  )
}

describe('a job for a worker that waits', () => {
  const shared = sharedScene(1)

  test('takes two syncs from its add to its end', async () => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'idle')
    // Other syncs, such as those of upkeep, only add to the fewest.
    const all: number[] = []
    for (const worker of ['a', 'b', 'c', 'd', 'e']) {
      const waiting = scene.receive('idle', { worker, waitMs: 60_000 })
      await untilWaiting(scene, 'idle', worker)
      const before = await syncsAt(scene)
      await queue.add(worker)
      await scene.accept('idle', await waiting)
      assert.deepEqual(await queue.states(worker), ['completed'])
      all.push((await syncsAt(scene)) - before)
    }
    assert.equal(Math.min(...all), 2)
  })
})

describe('the parts of a queue on three brokers', () => {
  const shared = sharedScene(3)

  test('the topic of a queue and its schedule have one leader, and many queues are spread over the nodes', async () => {
    const { scene } = shared
    const leaders = new Set<number>()
    for (let i = 0; i < 6; i++) {
      await scene.create({ name: `crowd-${i}`, partitions: 1 })
      const leader = await scene.leaderOf(`crowd-${i}.scheduled`)
      assert.equal(await scene.leaderOf(`crowd-${i}`), leader)
      leaders.add(leader)
    }
    assert.ok(leaders.size > 1, `${[...leaders]}`)
  })

  test('the library goes to the leader, and on to the next one', async t => {
    const { scene } = shared
    await scene.create({ name: 'near', partitions: 1 })
    const urlOf = (id: number) => scene.cluster.storage.find(({ entry }) => entry.id === id)!.url
    const leader = await scene.leaderOf('near.scheduled')
    const others = [1, 2, 3].filter(id => id !== leader)
    t.mock.method(Math, 'random', () => 0)
    await using dmq = connect({ urls: [...others, leader].map(urlOf), timeoutMs: 150_000 })
    const queue = dmq.queue('near')
    const sendsAt = (id: number) => metricAt(urlOf(id), /^dmq_http_requests_total.*tracked\/change.*/)
    const reaches = (id: number) =>
      until(`broker ${id} gets the sends`, async () => {
        const before = await sendsAt(id)
        await queue.send('job')
        return (await sendsAt(id)) > before
      })
    await reaches(others[0]!)
    await reaches(leader)
    await scene.cluster.kill(leader)
    await reaches(await scene.leaderOf('near.scheduled'))
  })
})
