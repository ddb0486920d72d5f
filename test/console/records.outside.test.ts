import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import { ERRORS } from 'dmq-wire/base/errors'
import { Partitioners } from 'kafkajs'
import type { Browser } from 'playwright-core'
import { CODECS, recompressed } from '../../src/shared/protocol/kafka/compression.ts'
import { sealedBatch } from '../../src/shared/protocol/kafka/records.ts'
import type { Cluster } from '../harness/cluster.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { commit, consume, linesIn, produce } from '../harness/console/scene.ts'
import { batchOfValues, topicOfBatches } from '../harness/copying.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

const VALUE = 4

describe('the console reads and writes records', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: Cluster
  const open = (place: string, options = {}) => Visit.open(browser, cluster.metadata[0]!.url, place, options)
  const openRow = async (visit: Visit, row = 0) => {
    await visit.page.locator('.records [data-row]').nth(row).click()
    await visit.sees(/Copy link/, 'dialog')
  }
  async function topicWith(topic: string, records: readonly object[], spec = {}): Promise<void> {
    await createTopic(cluster, topic, spec)
    await produce(cluster, topic, records)
  }

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), startKafkaCluster(2)])
    const began = Date.now() - 3_600_000
    // Partitions of very different sizes.
    const records = Array.from({ length: 2_000 }, (_, i) => ({
      key: `o-${i}`,
      value: `{"total":${i}}`,
      partition: i % 5 === 0 ? (i / 5) % 12 : i % 2,
      timestamp: began + 10 * i,
      headers: [{ name: 'trace', value: `t${i}.` }],
    }))
    await topicWith('orders', records, { numPartitions: 12 })
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  test('the newest records of twelve partitions come in the order of time, page after page', async () => {
    await using visit = await open('topics/orders')
    await visit.rows('Records', rows => rows.length === 50)
    await visit.press('Show more')
    const rows = await visit.rows('Records', all => all.length === 100)
    assert.deepEqual(
      rows.map(row => row[3]),
      Array.from({ length: 100 }, (_, i) => `o-${1_999 - i}`),
    )
    assert.equal(new Set(rows.map(row => row[1])).size, 12)
  })

  test('a filter finds its record by a header, and so does its link in another browser', async () => {
    await using visit = await open('topics/orders')
    await visit.sees(/o-1999/)
    await visit.fill({ Contains: 't7.' })
    await visit.press('Search')
    await visit.sees(/1 found in 2,000 searched, and that is all/)
    await using colleague = await open(visit.page.url().split('#/')[1]!)
    assert.deepEqual(
      (await colleague.rows('Records')).map(row => row[3]),
      ['o-7'],
    )

    await visit.fill({ Contains: '', Where: 'total < 2' })
    await visit.press('Search')
    await visit.rows('Records', rows => rows.map(row => row[3]).join() === 'o-1,o-0')
    await visit.fill({ Where: 'total is small' })
    await visit.press('Search')
    await visit.sees(/INVALID_REQUEST where cannot be read/)
  })

  test('by keyboard alone: find a topic, open a record, go back', async () => {
    await using visit = await open('')
    const { keyboard } = visit.page
    await visit.sees(/Everything is served/)
    await keyboard.press('/')
    await visit.sees(/orders/, 'dialog')
    await keyboard.type('ord')
    await keyboard.press('Enter')
    await visit.rows('Records')
    for (const key of ['ArrowDown', 'ArrowDown', 'Enter']) await keyboard.press(key)
    await visit.sees(/"total": 1998/, 'dialog')
    await keyboard.press('Escape')
    await until('the row has the focus again', async () =>
      /o-1998/.test(await visit.page.evaluate('document.activeElement.closest("tr")?.innerText')),
    )
    await keyboard.press('Escape')
    await visit.sees(/^Topics$/, 'h1')
    await keyboard.type('gq')
    await visit.sees(/^Quorum$/, 'h1')
  })

  test('a mistyped address shows what it can, and a closed record leaves no page twice in the history', async () => {
    await using visit = await open('brokers/one')
    await visit.sees(/Broker one/, 'h1')
    await visit.go('topics/orders/nothing?record=x')
    await visit.rows('Records')
    assert.equal(await visit.page.locator('dialog').count(), 0)

    await visit.go('topics')
    await visit.page.getByRole('link', { name: 'orders' }).click()
    await openRow(visit)
    await visit.press('Close')
    await visit.page.waitForURL(/#\/topics\/orders$/)
    await visit.page.goBack()
    await visit.sees(/^Topics$/, 'h1')
  })

  test('a number of 64 bits is shown, copied and exported digit by digit', async () => {
    const value = '{"id":9007199254740993,"price":1.10}'
    await topicWith('digits', [{ value }])
    await using visit = await open('topics/digits')
    assert.equal((await visit.rows('Records'))[0]![VALUE], value)
    assert.equal(linesIn(`${await visit.download('Export JSON')}`)[0].value, value)
    assert.ok((await visit.download('Export CSV')).includes('9007199254740993'))
    await openRow(visit)
    await visit.sees(/^{\n {2}"id": 9007199254740993,\n {2}"price": 1.10\n}$/, 'pre')
    assert.equal(await visit.copied('Copy value'), value)
  })

  test('of a record of 5 MB the list gets a kilobyte; download, export and sending again have every byte', async () => {
    const bytes = randomBytes(5_000_000)
    const record = {
      key: { base64: '/wA=' },
      value: { base64: bytes.toString('base64') },
      headers: [
        { name: 'a', value: null },
        { name: 'a', value: 'é' },
      ],
    }
    await topicWith('large', [{ ...record, partition: 2 }], {
      numPartitions: 3,
      config: { 'max.message.bytes': '6000000' },
    })
    await using visit = await open('topics/large')
    assert.match((await visit.rows('Records'))[0]![VALUE]!, /^5\.0 MB/)
    const listed = await until('the list is read', () =>
      visit.page.evaluate<number>(
        `performance.getEntries().find(one => one.name.includes('/records/'))?.decodedBodySize`,
      ),
    )
    assert.ok(listed < 3_000, `${listed}`)
    assert.equal(linesIn(`${await visit.download('Export JSON')}`)[0].value.base64, record.value.base64)
    await openRow(visit)
    assert.ok(bytes.equals(await visit.download('Download value')))

    await visit.press('Send again')
    await visit.sees(/To topic/)
    await visit.press('Send')
    await visit.sees(/Written to large-2 at offset 1/)
    const [, { key, value, headers }] = await consume(cluster, 'large')
    assert.deepEqual({ key, value, headers }, record)
  })

  test('null, empty and binary values look different, also from texts that say so', async () => {
    const values = [null, '', { base64: '/wABAg==' }, { base64: 'AAAAAAcCYQ==' }, 'empty']
    await topicWith(
      'kinds',
      values.map(value => ({ value })),
    )
    await using visit = await open('topics/kinds?from=earliest')
    const rows = await visit.rows('Records', all => all.length === 5)
    assert.deepEqual(
      rows.map(row => row[VALUE]),
      [
        'null (tombstone)',
        'empty',
        'int32 -16776958 ff 00 01 02',
        'schema id 7 00 00 00 00 07 02 61',
        'empty',
      ],
    )
    assert.deepEqual(await visit.page.locator('.records td.long .tag').allInnerTexts(), [
      'null (tombstone)',
      'empty',
      'int32 -16776958',
      'schema id 7',
    ])
    await visit.choose('Read as', 'hex')
    await visit.page.reload()
    await visit.sees(/65 6d 70 74 79/)
  })

  test('all codecs are read, and a damaged batch costs only itself', async () => {
    const batchOf = (value: string, codec: number) => recompressed(batchOfValues(value), codec, {})
    const batches = await Promise.all(Object.entries(CODECS).map(([name, codec]) => batchOf(name, codec)))
    const now = Date.now()
    batches.splice(
      2,
      0,
      sealedBatch(Buffer.from('no gzip'), {
        first: now,
        latest: now,
        lastDelta: 0,
        count: 1,
        attributes: CODECS.gzip,
      }),
    )
    await topicOfBatches(cluster.metadata[0]!.url, 'codecs', batches)

    await using visit = await open('topics/codecs')
    const rows = await visit.rows('Records', found => found.length === 6)
    assert.deepEqual(
      rows.map(row => row[VALUE]),
      ['zstd', 'lz4', 'snappy', 'this batch cannot be read', 'gzip', 'uncompressed'],
    )
  })

  test('a topic that is followed at a high rate shows a sample, keys answer, and leaving ends the read', async () => {
    await createTopic(cluster, 'flood')
    await using visit = await open('topics/flood?live=true')
    await visit.sees(/Following/)
    let isFlooding = true
    const flood = (async () => {
      while (isFlooding) await produce(cluster, 'flood', Array(2_500).fill({ value: 'drop' }))
    })()
    await visit.sees(/Following; this is a sample, and leaves out \d+,\d+ records/)
    await visit.page.keyboard.press('.')
    await visit.sees(/Held; /)
    assert.ok((await visit.rows('Records')).length <= 100)
    isFlooding = false
    await flood

    // The node serves sixteen readers, and the page is one of them.
    const others = new AbortController()
    const read = async () => {
      const answer = await fetch(`${cluster.storage[0]!.url}/api/v1/storage/records/flood?live=true`, others)
      // `fetch` ends an answer that nobody reads when it is collected, and that would free its place.
      answer.body!.pipeTo(new WritableStream()).catch(() => {})
      return answer.status
    }
    try {
      for (let i = 0; i < 15; i++) await until('a reader is served', async () => (await read()) === 200)
      assert.equal(await read(), ERRORS.OVERLOADED.status)
      await visit.page.keyboard.press('Escape')
      await until('the page has left its place', async () => (await read()) === 200)
    } finally {
      others.abort()
    }
  })

  test('following takes up a partition that is added', async () => {
    await topicWith('growing', [{ value: 'old' }])
    await using visit = await open('topics/growing?live=true')
    await visit.rows('Records')
    await cluster.write('POST', '/topics/growing/partitions', { numPartitions: 2, assignments: [[101]] })
    await createTopic(cluster, 'grown')
    await produce(cluster, 'growing', [{ value: 'new', partition: 1 }])
    await visit.rows('Records', rows => rows[0]![VALUE] === 'new')
  })

  test('counts of compacted and transactional topics equal what a consumer reads', async () => {
    const config = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '100' }
    await topicWith(
      'counted-keys',
      Array.from({ length: 100 }, (_, i) => ({ key: `k${i % 7}`, value: `${i}` })),
      { config },
    )
    await createTopic(cluster, 'counted-transactions')
    const kafka = await patientClient(cluster)
    const producer = kafka.producer({
      transactionalId: 't',
      maxInFlightRequests: 1,
      createPartitioner: Partitioners.DefaultPartitioner,
    })
    await producer.connect()
    for (const end of ['commit', 'abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'counted-transactions', messages: [{ value: 'a' }, { value: 'b' }] })
      await transaction[end]()
    }
    await producer.disconnect()
    await until('it is compacted', async () => (await consume(cluster, 'counted-keys')).length === 7)
    await until(
      'all are committed',
      async () => (await consume(cluster, 'counted-transactions')).length === 4,
    )

    await using visit = await open('topics?contains=counted')
    await visit.rows('Topics', rows => rows.map(row => row[4]).join() === '7,4')
  })

  test('an open transaction is named where records are missing, and where a group waits for it', async () => {
    await createTopic(cluster, 'payments', { numPartitions: 2 })
    const kafka = await patientClient(cluster)
    const producer = kafka.producer({
      transactionalId: 'checkout',
      transactionTimeout: 600_000,
      createPartitioner: Partitioners.DefaultPartitioner,
    })
    await producer.connect()
    const transaction = await producer.transaction()
    const timestamp = `${Date.now() - 20_000}`
    await transaction.send({ topic: 'payments', messages: [{ value: 'inside', partition: 0, timestamp }] })
    await produce(cluster, 'payments', [{ value: 'behind', partition: 0 }])
    await commit(cluster, 'billing', 'payments', [0])

    await using records = await open('topics/payments')
    await records.sees(/leaves out up to 2 records in or behind an open transaction/)
    assert.doesNotMatch(await records.page.innerText('main'), /that is all|has no records/)

    await using group = await open('groups/billing')
    await group.sees(/behind by 2 records, not counting 1 partition without a commit/)
    const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: 'payments' })
    await consumer.run({ eachMessage: async () => {} })
    await group.sees(/a transaction is open there/).finally(() => consumer.disconnect())
    await transaction.abort()
    await producer.disconnect()
    await cluster.dmq('group', 'delete', 'billing')
  })

  test("clients' text stays text, in pages and in spreadsheets", async () => {
    const markup = '<script>alert(1)</script><img src=x onerror=alert(1)>'
    const values = [
      markup,
      'a\u001b[2J\u202eb\u0007',
      `${'['.repeat(100_000)}${']'.repeat(100_000)}`,
      '=1+1',
      ' @SUM(A1)',
      'a;-2+3\n+4',
    ]
    await topicWith(
      'hostile',
      values.map(value => ({ key: value.slice(0, 60), value, headers: [{ name: markup, value: markup }] })),
    )
    const group = `${markup}/../#?\u202e`
    await commit(cluster, group, 'hostile', [0])

    await using visit = await open('topics/hostile?from=earliest')
    const rows = await visit.rows('Records', all => all.length === values.length)
    assert.deepEqual(
      rows.slice(0, 2).map(row => row[VALUE]),
      [markup, 'a\\u001b[2J\\u202eb\\u0007'],
    )
    const csv = `${await visit.download('Export CSV')}`
    assert.doesNotMatch(csv, /(^|[,;\t\n])[\s"]*[=+\-@]/)
    assert.ok(csv.includes(`"'=1+1"`) && csv.includes(values[2]!))
    for (const [row, text] of [/<script>/, /\\u202e/, /^\[{1000}/].entries()) {
      await openRow(visit, row)
      await visit.sees(text, '[aria-label=Value] pre')
      assert.equal(await visit.page.locator('body :is(script, img)').count(), 0)
      await visit.press('Close')
    }
    await visit.go('groups')
    await visit.page.locator('[data-row]').click()
    await visit.sees(/<script>.*\/\.\.\/#\?\\u202e/, 'h1')
    await visit.rows('Offsets')
    assert.equal(await visit.page.locator('body :is(script, img)').count(), 0)
    const policy = (await fetch(visit.page.url())).headers.get('content-security-policy')!
    assert.match(policy, /^default-src 'none'; script-src 'self'; style-src 'self';/)
  })

  test('UTC and local time agree in tables, pickers and links', async () => {
    const times = ['2026-03-01T18:29:59Z', '2026-03-01T18:30:00Z']
    await topicWith(
      'timed',
      times.map(time => ({ value: time, timestamp: Date.parse(time) })),
      { config: { 'retention.ms': '-1' } },
    )
    await using visit = await open('topics/timed', { timezoneId: 'Asia/Kolkata' })
    await visit.rows(
      'Records',
      rows => rows.map(([time]) => time).join() === '2026-03-02 00:00:00.000,2026-03-01 23:59:59.000',
    )
    await visit.choose('From', 'time')
    await visit.fill({ 'Time (local)': '2026-03-02T00:00' })
    await visit.press('Search')
    await visit.rows('Records', rows => rows.length === 1 && rows[0]![VALUE] === times[1])
    assert.ok(visit.page.url().endsWith(`from=${times[1]}`))
    await visit.press('Time zone: local')
    await visit.rows('Records', ([row]) => row![0] === '2026-03-01 18:30:00.000')
    assert.equal(await visit.page.getByLabel('Time (UTC)').inputValue(), '2026-03-01T18:30')
  })
})
