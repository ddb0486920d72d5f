import assert from 'node:assert/strict'
import { exec } from 'node:child_process'
import { after, afterEach, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import type { Browser } from 'playwright-core'
import type { Cluster } from '../harness/cluster.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { commit, consume, produce } from '../harness/console/scene.ts'
import { ask } from '../harness/http.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { main } from '../harness/program.ts'
import { until } from '../harness/until.ts'

describe('the console changes a cluster', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: Cluster
  let url: string
  const open = (place: string) => Visit.open(browser, url, place)
  const broker = async (id: number) => (await cluster.read(`/brokers/${id}?consistency=linearizable`)).body
  /** Runs the command of the open dialog in a shell. */
  const runCommand = async (visit: Visit) =>
    promisify(exec)(`dmq() { '${process.execPath}' '${main}' "$@"; }; ${await visit.copied('Copy command')}`)

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), startKafkaCluster(3, [], 3)])
    const controller = await cluster.controller()
    url = cluster.metadata.find(node => node !== controller)!.url
    await createTopic(cluster, 'orders', { numPartitions: 6, replicationFactor: 2 })
  })
  // A test that fails in the middle of a move must not fail the others.
  afterEach(async () => {
    await cluster.write('PATCH', '/reassignments/throttle', { moveBytesPerSecond: null })
    for (const { entry } of cluster.storage) await cluster.write('DELETE', `/brokers/${entry.id}/drain`)
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  test('a topic is created, changed and deleted; the copied commands do the same', async () => {
    await using visit = await open('topics')
    await visit.press('Create topic')
    await visit.fill({
      Name: 'no name',
      Partitions: '2',
      Replicas: '2',
      'Settings, one in each line': 'retention.ms = 60000',
    })
    await visit.press('Create')
    await visit.sees(/INVALID_TOPIC/)
    await visit.fill({ Name: '-by-command' })
    await runCommand(visit)
    await visit.fill({ Name: 'by-click' })
    await visit.press('Show placement')
    assert.equal((await visit.rows('Placement')).length, 2)
    await visit.isAccessible()
    await visit.press('Create')
    await visit.sees(/This topic has no records/)
    const spec = async (name: string) => {
      const { numPartitions, replicationFactor, config } = (
        await cluster.read(`/topics/${name}?consistency=linearizable`)
      ).body
      return { numPartitions, replicationFactor, config }
    }
    assert.deepEqual(await spec('by-click'), {
      numPartitions: 2,
      replicationFactor: 2,
      config: { 'retention.ms': '60000' },
    })
    assert.deepEqual(await spec('-by-command'), await spec('by-click'))

    await visit.press('Write a record')
    await visit.fill({ Key: 'k', Value: "it's\n$(two) \\lines", 'Headers, one in each line': 'a=b=c' })
    await runCommand(visit)
    await visit.press('Write')
    await visit.sees(/at offset 1/)
    const written = (await consume(cluster, 'by-click')).map(({ key, value, headers }) => ({
      key,
      value,
      headers,
    }))
    assert.deepEqual(
      written,
      Array(2).fill({ key: 'k', value: "it's\n$(two) \\lines", headers: [{ name: 'a', value: 'b=c' }] }),
    )
    await visit.press('Close')
    await visit.rows('Records')

    await visit.go('topics/by-click/settings')
    await visit.press('Edit retention.ms')
    await visit.fill({ 'Value; empty for the default': '' })
    await visit.sees(/60 s → 7 days/)
    await visit.press('Save')
    await visit.rows('Settings', rows =>
      rows.some(row => row.slice(0, 3).join() === 'retention.ms,604800000 7 days,default'),
    )
    await visit.press('Add partitions')
    await visit.sees(/Total partitions/)
    await runCommand(visit)
    await visit.press('Close')
    await visit.press('Change replicas')
    await visit.fill({ 'Replicas of each partition': '3' })
    await visit.press('Change')
    await visit.sees(/3 × 3/)

    await visit.press('Delete topic')
    await visit.fill({ 'Type ': 'by-clic' })
    await visit.page.keyboard.press('Enter')
    assert.ok(await visit.page.getByRole('button', { name: 'Delete', exact: true }).isDisabled())
    await visit.fill({ 'Type ': 'by-click' })
    await visit.press('Delete')
    await visit.rows('Topics', rows => rows.map(([name]) => name).join() === '-by-command,orders')
  })

  test('a drain is planned, asked again when the cluster has changed, applied, done and taken back', async () => {
    await using visit = await open('brokers/102')
    const { leaders } = await broker(102)
    await visit.press('Drain')
    await visit.sees(new RegExp(`^${leaders} partitions would get another leader`, 'm'))
    await visit.isAccessible()
    await createTopic(cluster, 'meanwhile', { assignments: [[102, 101]] })
    await visit.press('Drain')
    await visit.sees(
      new RegExp(`Nothing was done[\\s\\S]*${leaders + 1} partitions would get[\\s\\S]*meanwhile-0`),
    )
    assert.equal((await broker(102)).drain, null)

    // This leaves the plan as it is.
    await cluster.write('PATCH', '/topics/orders', { config: { 'retention.ms': '-1' } })
    await visit.press('Drain')
    await visit.sees(new RegExp(`${leaders + 1} of ${leaders + 1} leaderships moved. Done`))
    assert.equal((await broker(102)).leaders, 0)
    await visit.press('Take back')
    await visit.sees(/It leads again/)
    await visit.press('Take back')
    await visit.sees(/State\s+online/)
    assert.equal((await broker(102)).drain, null)
    // A later election would also change the plan that the next test has seen.
    await until('it leads its partitions again', async () => (await broker(102)).leaders === leaders + 1)
  })

  test('a decommission shows its moves until it is done, and a rebalance brings replicas back', async () => {
    // Any limit lets the first fetch from a leader pass. Each partition needs more than its two replicas can give so.
    for (let batch = 0; batch < 3; batch++)
      await produce(
        cluster,
        'orders',
        Array.from({ length: 6 }, (_, partition) => ({ partition, value: 'x'.repeat(600_000) })),
      )
    await cluster.write('PATCH', '/reassignments/throttle', { moveBytesPerSecond: 1 })
    await using visit = await open('brokers/103')
    await visit.press('Decommission')
    await visit.sees(/\d+ replicas would move/)
    await visit.press('Decommission')
    await visit.rows('Moves', rows =>
      rows.some(row => row[2] === 'decommission' && /^[1-9].* [KM]B left/.test(row[3]!)),
    )
    await visit.isAccessible()
    await cluster.write('PATCH', '/reassignments/throttle', { moveBytesPerSecond: null })
    await visit.sees(/replicas moved. Done/)
    assert.equal((await broker(103)).replicas, 0)

    await cluster.write('DELETE', '/brokers/103/drain')
    await visit.go('brokers')
    await visit.press('Rebalance')
    await visit.rows('Planned moves')
    await visit.press('Rebalance')
    await visit.rows('Brokers', rows => Number(rows[2]![7]) >= 4)
    await until('the rebalance is over', async () => (await cluster.read('/rebalance')).body.state === 'NONE')
  })

  test('lag is shown in records and seconds; a reset gives the offsets of its preview, and waits for members to go', async () => {
    await createTopic(cluster, 'jobs', { numPartitions: 2 })
    const madeAt = Date.now() - 70_000
    const jobs = (count: number) =>
      Array.from({ length: count }, (_, i) => ({
        partition: i % 2,
        value: 'job',
        timestamp: madeAt + 100 * i,
      }))
    await produce(cluster, 'jobs', jobs(20))
    const earliest = Date.now()
    await commit(cluster, 'workers', 'jobs', [0, 7])
    await using visit = await open('topics/jobs/groups')
    const [row] = await visit.rows('Groups', ([first]) => first![4] === '13')
    assert.deepEqual(row!.slice(0, 4), ['workers', 'no members', '0', 'jobs'])
    const lagAbove = (ms: number): Promise<number> =>
      until(`the lag is above ${ms} ms`, async () => {
        const lagMs = (await ask('GET', `${url}/api/v1/metadata/figures/groups`)).body.groups[0]?.lagMs
        return lagMs > ms && lagMs
      })
    const lagMs = await lagAbove(0)
    assert.ok(lagMs >= earliest - madeAt - 50 && lagMs <= Date.now() - madeAt + 50, `${lagMs}`)
    await lagAbove(lagMs)
    await visit.go('')
    await visit.sees(/but a group lags by[\s\S]*workers has 13 records to read[\s\S]*it has no members/)

    await visit.go('groups/workers')
    const offsets = await visit.rows('Offsets')
    assert.deepEqual(
      offsets.map(cells => cells.slice(2, 5)),
      [
        ['0', '10', '10'],
        ['7', '10', '3'],
      ],
    )
    await visit.press('Reset offsets')
    await visit.choose('Reset to', 'latest')
    await visit.rows('Preview', rows => rows.join(' ') === 'jobs-0,0,10 jobs-1,7,10')
    await visit.sees(/0 offsets will be read again, and 13 skipped/)
    await visit.isAccessible()
    await produce(cluster, 'jobs', jobs(4))
    await visit.press('Reset')
    await visit.rows('Offsets', rows => rows.map(cells => cells.slice(2, 5)).join(' ') === '10,12,2 10,12,2')

    await visit.press('Reset offsets')
    await visit.choose('Reset to', 'shift')
    await visit.rows('Preview', rows => rows.join(' ') === 'jobs-0,10,0 jobs-1,10,0')
    await runCommand(visit)
    await visit.rows('Offsets', rows => rows.every(cells => cells[2] === '0'))

    const consumer = (await patientClient(cluster)).consumer({ groupId: 'workers', maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: 'jobs' })
    await consumer.run({ eachMessage: async () => {} })
    try {
      await visit.sees(/Stop its members first.*kafkajs at /)
      assert.ok(await visit.page.getByRole('button', { name: 'Reset', exact: true }).isDisabled())
      const refused = await cluster.write('POST', '/consumer-groups/workers/offsets', {
        offsets: [{ topic: 'jobs', partition: 0, offset: 0 }],
      })
      assert.equal(refused.body.error.code, 'GROUP_NOT_EMPTY')
    } finally {
      await consumer.disconnect()
    }
  })

  test('a group that is stuck on its first record is not called caught up', async () => {
    const consumer = (await patientClient(cluster)).consumer({ groupId: 'stuck', maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ autoCommit: false, eachMessage: async () => {} })
    await using visit = await open('topics/orders/groups')
    await visit
      .rows('Groups', ([row]) => row!.slice(4, 7).join() === '?,?,has committed nothing')
      .finally(() => consumer.disconnect())
  })

  test('the group with the empty name has a page, and a mistyped number says what is expected', async () => {
    await createTopic(cluster, 'nameless')
    await produce(cluster, 'nameless', [{ value: 'a' }, { value: 'b' }])
    await commit(cluster, '', 'nameless', [1])
    await using visit = await open('topics/nameless/groups')
    await visit.page.getByRole('link', { name: '""', exact: true }).click()
    await visit.sees(/Groups \/ ""/, 'h1')
    await visit.rows('Offsets', ([row]) => row!.slice(2, 5).join() === '1,2,1')
    await visit.press('Reset offsets')
    await visit.choose('Reset to', 'shift')
    await visit.fill({ 'Records; negative: back': 'one' })
    await visit.sees(/A whole number is expected/)
    await visit.fill({ 'Records; negative: back': '-1' })
    await visit.rows('Preview', rows => rows.join() === 'nameless-0,1,0')
    await visit.press('Reset')
    await visit.rows('Offsets', ([row]) => row!.slice(2, 5).join() === '0,2,2')
  })

  test('10,000 topics are sorted by size over all pages', async () => {
    const names = Array.from({ length: 10_000 }, (_, i) => `many-${String(i).padStart(4, '0')}`)
    for (let i = 0; i < names.length; i += 100)
      await Promise.all(
        names
          .slice(i, i + 100)
          .map(topicName => cluster.write('POST', '/topics', { topicName, assignments: [[101]] })),
      )
    await createTopic(cluster, 'last')
    const sized = names.filter((_, i) => i % 97 === 0)
    for (const [i, name] of sized.entries()) await produce(cluster, name, [{ value: 'x'.repeat(100 + i) }])

    await using visit = await open('topics?contains=many')
    await visit.sees(/1 to 100 of 10,000/)
    await visit.page.getByRole('link', { name: 'Size' }).click()
    const largest = sized.toReversed()
    await visit.rows('Topics', rows => rows.map(([name]) => name).join() === largest.slice(0, 100).join())
    await visit.page.getByRole('link', { name: 'Next' }).click()
    await visit.page.mouse.move(0, 0)
    await visit.rows(
      'Topics',
      rows =>
        rows
          .slice(0, 5)
          .map(([name]) => name)
          .join() === [...largest.slice(100), names[1]].join(),
    )
  })
})
