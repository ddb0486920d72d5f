import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import type { Cluster } from '../harness/cluster.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { commit, consume, linesIn, produce } from '../harness/console/scene.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

const VALUE = 4
const HOUR_MS = 3_600_000

describe('pages of records and groups leave nothing out unsaid', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: Cluster
  const open = (place: string) =>
    Visit.open(browser, cluster.metadata[0]!.url, place, { timezoneId: 'UTC', locale: 'en-US' })
  const valuesOf = (rows: string[][]) => rows.map(row => row[VALUE]!.trim())
  async function topicWith(topic: string, records: readonly object[], spec = {}): Promise<void> {
    await createTopic(cluster, topic, spec)
    await produce(cluster, topic, records)
  }

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), startKafkaCluster(1)])
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  test('an export is written again in the same order and partitions, and by the keys where those differ', async () => {
    const states = ['new', 'paid', 'sent'].map(value => ({ key: 'o-1', value, partition: 2 }))
    const deleted = ['new', null].map(value => ({ key: 'o-2', value, partition: 0 }))
    await topicWith('states', [...states, ...deleted], {
      numPartitions: 3,
      config: { 'cleanup.policy': 'compact' },
    })
    await using visit = await open('topics/states')
    await visit.rows('Records', rows => rows.length === 5)
    const exported = linesIn((await visit.download('Export JSON')).toString())
    const printed = linesIn(await cluster.dmq('consume', 'states', '--json'))
    const contentOf = async (topic: string) =>
      (await consume(cluster, topic))
        .map(({ partition, key, value }) => ({ key, value, partition }))
        .sort((a, b) => a.key.localeCompare(b.key))
    for (const [name, lines] of Object.entries({ exported, printed })) {
      await topicWith(name, lines, { numPartitions: 3 })
      assert.deepEqual(await contentOf(name), [...states, ...deleted])
    }
    await topicWith('narrow', exported, { numPartitions: 1 })
    assert.deepEqual(
      await contentOf('narrow'),
      [...states, ...deleted].map(one => ({ ...one, partition: 0 })),
    )
  })

  test('a time is typed key by key, and a reset to it takes the partition without a commit too', async () => {
    const records = [0, 1].flatMap(partition =>
      [1, 2, 3].map(day => ({ partition, value: 'x', timestamp: Date.UTC(2026, 0, day, 12) })),
    )
    await topicWith('days', records, { numPartitions: 2 })
    await commit(cluster, 'half', 'days', [3])
    await using visit = await open('groups')
    await visit.records(
      'Groups',
      ([one]) => one!.Trend === 'no commit in 1 partition' && one!.Lag === '0 or more',
    )
    await visit.go('groups/half')
    await visit.sees(/Nothing is committed for days-1/)
    await visit.press('Reset offsets')
    await visit.choose('Reset to', 'time')
    const { keyboard } = visit.page
    await visit.page.getByLabel('Time (local)').focus()
    await keyboard.type('01022', { delay: 20 })
    await visit.sees(/The time is not complete/)
    assert.ok(await visit.page.getByRole('button', { name: 'Reset', exact: true }).isDisabled())
    await keyboard.type('026010000P', { delay: 20 })
    await visit.sees(/--to 2026-01-02T13:00:00Z/)
    await visit.rows('Preview', rows => rows.join(' ') === 'days-0,3,2 days-1,none,2')
    await visit.press('Reset')
    await visit.records('Offsets', rows => rows.map(row => row.Committed).join() === '2,2')
  })

  test('a shorter retention is said in words, with what it deletes, and Enter does not save it', async () => {
    await topicWith(
      'kept',
      [{ value: 'a' }, { value: 'b' }].map(one => ({ ...one, timestamp: Date.now() - HOUR_MS })),
    )
    await using visit = await open('topics/kept/settings')
    await visit.press('Edit retention.ms')
    await visit.fill({ 'Value; empty for the default': '30' })
    await visit.sees(/7 days → 30 ms\s+This deletes at once: up to 2 records from before/, 'dialog')
    await visit.page.keyboard.press('Enter')
    await visit.isAccessible()
    assert.deepEqual((await cluster.read('/topics/kept')).body.config, {})
  })

  test('Follow shows what was written while its tab was hidden', async () => {
    await topicWith('live', [{ value: 'match 0' }], { numPartitions: 2 })
    await using visit = await open('topics/live?live=true&filter=match')
    await until('it follows', async () => {
      await produce(cluster, 'live', [{ value: 'match 1' }])
      return (await visit.page.locator('.records').count()) > 0
    })
    const setHidden = (isHidden: boolean) =>
      visit.page.evaluate(
        `Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true }), document.dispatchEvent(new Event('visibilitychange'))`,
      )
    await Promise.all([
      visit.page.waitForEvent('requestfailed', asked => asked.url().includes('live=true')),
      setHidden(true),
    ])
    await produce(cluster, 'live', [{ value: 'match 2' }, { value: 'other' }])
    await setHidden(false)
    const shown = valuesOf(await visit.rows('Records', rows => valuesOf(rows).includes('match 2')))
    assert.deepEqual(new Set(shown), new Set(['match 1', 'match 2']))
  })

  test('a record with an old timestamp hides none of its partition, and is its last write', async () => {
    const began = Date.now() - 60_000
    const records = Array.from({ length: 300 }, (_, i) => ({
      value: `${i}`,
      partition: i % 3,
      timestamp: began + i,
    }))
    await topicWith('late', [...records, { value: 'old', partition: 1, timestamp: began - 3 * HOUR_MS }], {
      numPartitions: 3,
    })
    await using visit = await open('topics/late')
    assert.deepEqual(valuesOf(await visit.rows('Records', rows => rows.length === 50)).slice(0, 5), [
      '299',
      'old',
      '298',
      '297',
      '296',
    ])
    await visit.go('topics/late/partitions')
    await visit.records('Partitions', rows =>
      rows.every(row => /just now|\d (s|min) ago/.test(row['Last write']!)),
    )
  })

  test('a page that fails keeps those before it, and no more records are searched than there are', async () => {
    await topicWith(
      'pages',
      Array.from({ length: 120 }, (_, i) => ({ value: `n${i}`, partition: i % 2 })),
      { numPartitions: 2 },
    )
    await using visit = await open('topics/pages?filter=n')
    await visit.rows('Records', rows => rows.length === 50)
    await visit.page.route('**/records/pages?*', route => route.abort(), { times: 1 })
    await visit.press('Show more')
    await visit.rows('Records', rows => rows.length === 100)
    await visit.press('Show more')
    await visit.sees(/120 found in 120 searched, and that is all/)
  })

  test('an open cluster has no audit log, and says so', async () => {
    await using visit = await open('audit')
    await visit.sees(/This cluster has no audit log/)
  })

  test('the deletion of a topic names its queues and groups', async () => {
    await topicWith('shared', [{ value: '1' }])
    await commit(cluster, 'audit-trail', 'shared', [0])
    await cluster.dmq('queue', 'create', 'indexing', '--topic', 'shared')
    await using visit = await open('topics/shared/settings')
    await visit.press('Delete topic')
    await visit.sees(
      /The queue indexing reads it.*The group audit-trail reads it, with 0 members and a lag of 1/s,
      'dialog',
    )
  })

  test('a record whose response is lost is stored once, and a long header is shown whole', async () => {
    const stack = Array.from({ length: 40 }, (_, i) => `at frame${i} (file.js:${i}:1)`).join('\n')
    await topicWith('once', [{ value: 'v', headers: [{ name: 'stack', value: stack }] }])
    await using visit = await open('topics/once')
    await visit.rows('Records')
    await visit.page.locator('.records td.long').click()
    await visit.sees(/frame38 \(file.js:38:1\)\nat frame39/, 'dialog')
    const isWrite = ({ pathname, search }: URL) =>
      pathname.endsWith('/records/once') && /ticket=(?!new)/.test(search)
    let lost = 0
    await visit.page.route(
      isWrite,
      async route => {
        await route.fetch()
        lost += 1
        await route.abort()
      },
      { times: 2 },
    )
    await visit.press('Send again')
    await visit.press('Send')
    await visit.sees(/Written to once-0 at offset 1/)
    assert.deepEqual([lost, (await consume(cluster, 'once')).length], [2, 2])
  })
})
