import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import type { Cluster } from '../harness/cluster.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { produce } from '../harness/console/scene.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { createTopic, fence, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

const PATIENCE_MS = 300_000

describe('the console while brokers and leaders change', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: Cluster
  const read = async (path: string) => (await cluster.read(`${path}?consistency=linearizable`)).body
  async function open(place: string): Promise<Visit> {
    const controller = await cluster.controller()
    return Visit.open(browser, cluster.metadata.find(node => node !== controller)!.url, place)
  }
  async function kill(brokerId: number): Promise<() => Promise<void>> {
    const node = cluster.storage.find(({ entry }) => entry.id === brokerId)!
    await node.end('SIGKILL')
    await fence(cluster, brokerId)
    return async () => {
      node.start()
      await cluster.ready()
      await until(
        'all are in sync',
        async () => (await cluster.read('/overview')).body.partitions.underReplicated === 0,
      )
    }
  }

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), startKafkaCluster(3, [], 3)])
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  const STARTS = {
    async console(): Promise<string[][]> {
      await using visit = await open('brokers')
      await visit.press('Rebalance')
      const rows = await visit.rows('Planned moves')
      await visit.press('Rebalance')
      await visit.sees(/A rebalance is under way/)
      return rows.map(([name, change]) => [name!, change!.split(' → ')[1]!])
    },
    async command(): Promise<string[][]> {
      const { moves } = JSON.parse(await cluster.dmq('rebalance', '--json'))
      return moves.map((move: any) => [`${move.topic}-${move.partition}`, move.to.join(' ')])
    },
  }
  for (const [name, start] of Object.entries(STARTS))
    test(`a rebalance of over 200 moves from the ${name} ends as its plan said, across a change of controller`, async () => {
      const assignments = Array.from({ length: 310 }, (_, i) => (i % 2 === 0 ? [102, 103] : [103, 102]))
      await createTopic(cluster, 'wide', { assignments })
      const expected = new Map(assignments.map((replicas, i) => [`wide-${i}`, replicas.join(' ')]))
      const plan = await start()
      assert.ok(plan.length >= 200, `${plan.length} moves`)
      for (const [partition, to] of plan) expected.set(partition!, to!)

      const state = async () => (await cluster.write('GET', '/rebalance')).body
      await until('some have begun', async () => (await state()).waiting < plan.length)
      await cluster.write('PATCH', '/reassignments/throttle', { movesMax: 0 })
      assert.ok((await state()).waiting > 0)
      const controller = await cluster.controller()
      await controller.end('SIGKILL')
      await cluster.write('PATCH', '/reassignments/throttle', { movesMax: null })
      controller.start()
      await cluster.ready()
      await until('it is over', async () => (await state()).state === 'NONE', PATIENCE_MS)
      const { partitions } = await read('/topics/wide')
      assert.deepEqual(
        new Map(partitions.map((one: any) => [`wide-${one.id}`, one.replicas.join(' ')])),
        expected,
      )
      await cluster.write('DELETE', '/topics/wide')
    })

  test('a decommission is stuck while a replica has no place, and then goes to its end as planned', async () => {
    await createTopic(cluster, 'triple', { numPartitions: 2, replicationFactor: 3 })
    await createTopic(cluster, 'double', { numPartitions: 120, replicationFactor: 2 })
    await using visit = await open('brokers/103')
    await visit.press('Decommission')
    await visit.sees(/2 replicas would stay/, 'dialog')
    const promised = (await visit.rows('Load')).map(([, leads]) => Number(leads!.split(' ').at(-1)))
    await visit.press('Decommission')
    await visit.sees(
      /stuck decommissioning.*2 left\. Stuck\..*still holds 2 replicas.*because triple-0, triple-1: /s,
    )
    const leaders = async () => (await read('/brokers')).brokers.map((one: any) => one.leaders)
    await cluster.dmq('leader', 'elect')
    assert.deepEqual(await leaders(), promised)
    await visit.go('')
    await visit.sees(/but broker 103 is stuck decommissioning/, 'h1')
    assert.match(
      await cluster.dmq('explain').catch(error => error.stdout),
      /broker 103 is stuck decommissioning: it still holds 2 replicas/,
    )

    await cluster.write('DELETE', '/topics/triple')
    await visit.go('brokers/103')
    await visit.sees(/State\s+decommissioned.*Done: the broker can be stopped/s)
    assert.equal((await read('/brokers/103')).replicas, 0)
    await cluster.write('DELETE', '/brokers/103/drain')
    await cluster.write('DELETE', '/topics/double')
  })

  test('a drain is stuck at a partition with one replica, and a drained broker is needed while another is away', async () => {
    await createTopic(cluster, 'single', { assignments: [[103]] })
    await createTopic(cluster, 'safe', { numPartitions: 3, replicationFactor: 3 })
    await cluster.write('POST', '/brokers/103/drain')
    await using visit = await open('brokers')
    await visit.records('Brokers', rows => rows[2]!.State === 'stuck draining')
    await cluster.write('DELETE', '/topics/single')
    await visit.go('brokers/103')
    await visit.sees(/Done: the broker can be stopped/)

    const restart = await kill(102)
    await visit.sees(
      /drained, and still needed.*Do not stop it now.*3 partitions would refuse writes: safe-\d/s,
    )
    assert.match(
      await cluster.dmq('broker', 'drain', '103', '--status'),
      /Do not stop it: without it, 3 partitions/,
    )
    const waiting = cluster.dmq('broker', 'drain', '103', '--wait')

    await visit.go('timeline')
    await visit.page
      .getByRole('link', { name: /broker 102 .*OFFLINE/ })
      .last()
      .click()
    await visit.page.getByRole('link', { name: 'Replay from here' }).click()
    await visit.sees(/Broker 102\s+offline/)
    await restart()
    assert.match(await waiting, /state +drained; begun/)
    await cluster.write('DELETE', '/brokers/103/drain')
  })

  test('Follow goes on across a change of leader, and shows each match once', async () => {
    await createTopic(cluster, 'followed', { numPartitions: 1, replicationFactor: 3 })
    await produce(cluster, 'followed', [{ value: 'match 0' }])
    await using visit = await open('topics/followed?live=true')
    await visit.rows('Records')
    await visit.page.context().setOffline(true)
    const restart = await kill((await read('/topics/followed')).partitions[0].leader)
    await until('it is written', () =>
      produce(cluster, 'followed', [{ value: 'match 1' }]).catch(() => false),
    )
    await visit.page.context().setOffline(false)
    await restart()
    await produce(cluster, 'followed', [{ value: 'match 2' }])
    const rows = await visit.rows('Records', ([row]) => row![4]!.includes('match 2'))
    assert.deepEqual(
      rows.map(row => Number(row[2])),
      rows.map((_, i) => rows.length - 1 - i),
    )
    assert.ok(rows.length >= 3)
  })

  test('a bulk retry goes on across a change of leader, and takes each job once', async () => {
    const JOBS = 3_000
    await using dmq = connect({ urls: cluster.storage.map(({ url }) => url) })
    const queue = await dmq.createQueue<number>('retried', { attempts: 1, topic: false })
    await queue.sendMany(Array.from({ length: JOBS }, (_, value) => ({ value })))
    const worker = queue.work(() => Promise.reject(new Error('down')), { concurrency: 200, onError() {} })
    await until('all are dead', async () => (await queue.counts()).dead === JOBS, PATIENCE_MS)
    await worker.stop()

    await using visit = await open('queues/retried?state=dead')
    await visit.press('Retry all')
    await visit.sees(/This takes 3,000 dead jobs/, 'dialog')
    const { leader } = (await read('/topics/retried.scheduled')).partitions[0]
    let killed: ReturnType<typeof kill> | undefined
    await visit.page.route('**/change-jobs?*', async route => {
      if (killed !== undefined || route.request().postDataJSON().after === undefined) return route.continue()
      // The step is carried out, and its response is lost with the leader.
      await route.fetch()
      killed = kill(leader)
      await killed
      await route.abort()
    })
    await visit.press('Retry')
    await visit.sees(/^3,000 jobs retried\.$/, '[role=status].notice')
    await (await killed!)()
    const { available, dead } = await queue.counts()
    assert.deepEqual({ available, dead }, { available: JOBS, dead: 0 })
  })
})
