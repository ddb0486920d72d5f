import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:http'
import { after, before, test } from 'node:test'
import { covers } from '../../src/shared/protocol/kafka/copied-batches.ts'
import { runDmq } from '../harness/cli.ts'
import { Cluster } from '../harness/cluster.ts'
import { batchOfValues, topicOfBatches } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { createTopic, fence, kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

/** Tests how records are searched over REST: filters, budgets, and how a search goes on. */
let cluster: InnerCluster
before(async () => {
  cluster = await InnerCluster.start(2)
  for (const node of cluster.storage) await kafkaPort(cluster, node)
})
after(() => cluster?.[Symbol.asyncDispose]())

type Line = {
  readonly partition?: number
  readonly value?: string
  readonly state?: string
  readonly next?: string
  readonly unstable?: number
  readonly deleted?: number
  readonly error?: { readonly code: string }
}

const urlOf = (topic: string, node = 0) => `${cluster.storage[node]!.url}/api/v1/storage/records/${topic}`

/** The streams of the test before may still be closing. */
const served = (url: string) =>
  until('a reader is served', () => fetch(url).then(answer => answer.status !== 503 && answer))

async function search(topic: string, query: Readonly<Record<string, string | number>> = {}): Promise<Line[]> {
  const parameters = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) parameters.set(name, `${value}`)
  const response = await served(`${urlOf(topic)}?${parameters}`)
  const text = await response.text()
  assert.equal(response.status, 200, text)
  return text
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
}

const valuesOf = (lines: readonly Line[]) =>
  lines.flatMap(({ value }) => (value === undefined ? [] : [value]))

/** Writes records whose times are their numbers, in turn to each partition. */
async function write(topic: string, partitions: number, values: readonly string[]): Promise<void> {
  await createTopic(cluster, topic, { numPartitions: partitions })
  const began = Date.now()
  const lines = values.map((value, i) =>
    JSON.stringify({ value, partition: i % partitions, timestamp: began + i }),
  )
  const headers = { 'content-type': 'application/x-ndjson' }
  const answer = await fetch(urlOf(topic), { method: 'POST', headers, body: lines.join('\n') })
  assert.doesNotMatch(await answer.text(), /error/)
}

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)

test('a search that ends early says why, and the next one goes on from there', async () => {
  await write('parts', 3, numbers(100))
  for (const budget of [{ limit: 7 }, { maxBytes: 20 }, { maxMs: 1 }]) {
    const found: string[] = []
    let from = 'earliest'
    for (let last = ''; last !== 'end';) {
      const lines = await search('parts', { ...budget, from })
      found.push(...valuesOf(lines))
      assert.ok(valuesOf(lines).length > 0 || lines.at(-1)!.state === 'end', 'each gets further')
      const { state, next } = lines.at(-1)!
      last = state!
      assert.ok(['end', 'limit', 'bytes', 'time'].includes(last), last)
      from = next!
    }
    assert.deepEqual(found, numbers(100), JSON.stringify(budget))
  }
  assert.equal(await cluster.dmq('consume', 'parts', '--newest-first', '-n', '3', '--values'), '99\n98\n97\n')
})

test('records are found by text and by their fields, and the newest are those that match', async () => {
  await write(
    'orders',
    2,
    numbers(50).map(total => `{"total":${total},"by":"${Number(total) % 2 ? 'ann' : 'bob'}"}`),
  )
  const totals = async (query: Record<string, string>) =>
    valuesOf(await search('orders', query)).map(value => JSON.parse(value).total)
  assert.deepEqual(await totals({ where: 'total >= 48' }), [48, 49])
  assert.deepEqual(await totals({ filter: 'bob', where: 'total < 3' }), [0, 2])
  assert.deepEqual(await totals({ filter: 'ann', from: '-2' }), [47, 49])
  const shown = await cluster.dmq('consume', 'orders', '--where', 'by = "ann" and total < 2', '--values')
  assert.equal(shown, '{"total":1,"by":"ann"}\n')
  const { status, body } = await ask('GET', `${urlOf('orders')}?where=total`)
  assert.deepEqual([status, body.error.code], [400, 'INVALID_REQUEST'])
})

test('a node that has enough readers says so, and dmq asks the next one', async () => {
  await write('busy', 1, ['found'])
  const readers = await Promise.all(
    numbers(16).map(async () => {
      const request = get(`${urlOf('busy')}?live=true`, { agent: false })
      const [response] = await once(request, 'response')
      await once(response, 'readable')
      return request
    }),
  )
  const { status, body } = await ask('GET', urlOf('busy'))
  assert.deepEqual([status, body.error.code], [503, 'OVERLOADED'])
  assert.match(body.error.message, /^16 streams of records are being read from this node/)
  assert.equal(await cluster.dmq('consume', 'busy', '--values'), 'found\n')
  for (const reader of readers) reader.destroy()
})

test('newest first gives every record once, in parts of any size, with and without a filter', async () => {
  await write('back', 7, numbers(3_000))
  for (const [budget, filter] of [
    [{ limit: 130 }, ''],
    [{ limit: 3 }, '77'],
    [{ maxBytes: 1 }, '1234'],
    [{ maxMs: 1 }, '9'],
  ] as const) {
    const found: string[] = []
    for (let last: Line = { next: 'latest' }; last.state !== 'end';) {
      const lines = await search('back', { newestFirst: 'true', from: last.next!, filter, ...budget })
      found.push(...valuesOf(lines))
      last = lines.at(-1)!
    }
    assert.deepEqual(
      found,
      numbers(3_000)
        .filter(value => value.includes(filter))
        .reverse(),
    )
  }
  assert.deepEqual(valuesOf(await search('back', { newestFirst: 'true', partition: 1, from: 2 })), ['8', '1'])
  assert.equal((await ask('GET', `${urlOf('back')}?newestFirst=true&live=true`)).status, 400)
})

test('newest first reads records again that do not fit into its memory together', async () => {
  await createTopic(cluster, 'heavy', { numPartitions: 40 })
  const headers = { 'content-type': 'application/x-ndjson' }
  for (const value of numbers(12))
    await fetch(urlOf('heavy'), {
      method: 'POST',
      headers,
      body: JSON.stringify({ partition: 3, value: value.padEnd(200_000) }),
    })
  const lines = await search('heavy', { newestFirst: 'true', contentMax: 16 })
  assert.deepEqual(
    valuesOf(lines),
    numbers(12)
      .reverse()
      .map(value => value.padEnd(16)),
  )
})

test('a cut record keeps whole characters, says its size, and cannot be written', async () => {
  await write('cut', 1, ['short', `a${'é'.repeat(20)}`])
  const [, short, long] = (await search('cut', { contentMax: 16 })) as any[]
  assert.deepEqual(
    [short.cut, long.value, long.cut],
    [undefined, `a${'é'.repeat(7)}`, { key: 0, value: 41, headers: 0 }],
  )
  const answer = await fetch(urlOf('cut'), {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
    body: JSON.stringify(long),
  })
  assert.match(await answer.text(), /only the beginning of a record/)
})

test('a metadata node passes records and errors on, to more readers than it has pooled connections, and lets go of them', async () => {
  await write('relayed', 2, numbers(3))
  const relayed = `${cluster.url}/api/v1/metadata/records/relayed`
  assert.equal(await (await served(relayed)).text(), await (await served(urlOf('relayed'))).text())
  assert.match((await ask('GET', `${relayed}?partition=9`)).body.error.message, /has no partition 9/)
  assert.equal((await ask('GET', `${relayed}-not`)).body.error.code, 'UNKNOWN_TOPIC')
  const ticket = await fetch(`${relayed}?ticket=new`, {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
  })
  assert.ok(ticket.headers.has('x-next-ticket'))
  assert.equal((await ask('DELETE', `${relayed}?before=latest`)).body.partitions[0].to, 2)

  for (const method of ['GET', 'HEAD', 'GET']) {
    const left = new AbortController()
    for (let i = 0; i < 12; i++)
      await until(
        'a reader is served',
        async () => (await fetch(`${relayed}?live=true`, { method, signal: left.signal })).ok,
      )
    assert.equal((await cluster.read('/topics/relayed/logs')).body.partitions.length, 2)
    left.abort()
  }
})

test('when streams are at their limit, a metadata node reads at another broker, and answers a write with its outcome', async () => {
  await using own = await InnerCluster.start(5)
  for (const node of own.storage) await kafkaPort(own, node)
  const left = new AbortController()
  const readers: Response[] = []
  const relayed = (topic: string) => `${own.url}/api/v1/metadata/records/${topic}`
  for (const [i, { entry }] of own.storage.entries())
    await createTopic(own, `at-${i + 1}`, { assignments: [[entry.id]] })
  // One broker serves 16, so half of the first 32 are read elsewhere.
  for (const [topic, count] of [
    ['at-1', 32],
    ['at-4', 16],
    ['at-5', 16],
  ] as const)
    for (let i = 0; i < count; i++) readers.push(await fetch(`${relayed(topic)}?live=true`, left))
  try {
    assert.deepEqual(
      readers.map(({ status }) => status),
      Array(64).fill(200),
    )
    assert.match((await ask('GET', relayed('at-3'))).body.error.message, /^64 streams of records/)
    const headers = { 'content-type': 'application/x-ndjson' }
    const written = await fetch(relayed('at-3'), { method: 'POST', headers, body: '{"value":"a"}' })
    assert.deepEqual(await written.json(), { partition: 0, offset: 0 })
  } finally {
    left.abort()
  }
})

test('newest first passes holes, markers and aborted records, and ends at the start of the log', async () => {
  const batches = [batchOfValues('gone', 'a'), ...covers(0, 2 ** 32), batchOfValues('b')]
  await topicOfBatches(cluster.url, 'holes', batches)
  await cluster.dmq('topic', 'delete-records', 'holes', '-p', '0', '--before', '1')
  const producer = clientOf([`localhost:${await kafkaPort(cluster)}`]).producer({ transactionalId: 'holes' })
  await producer.connect()
  for (const end of ['abort', 'commit', 'abort'] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'holes', messages: [{ value: end }] })
    await transaction[end]()
  }
  await producer.disconnect()
  const lines = await search('holes', { newestFirst: 'true' })
  assert.deepEqual([valuesOf(lines), lines.at(-1)!.state], [['commit', 'b', 'a'], 'end'])
})

test('what waits for an open transaction is counted in the last line, in both directions, and dmq says so', async () => {
  await write('open', 2, ['a', 'b'])
  const producer = clientOf([`localhost:${await kafkaPort(cluster)}`]).producer({
    transactionalId: 'open',
    transactionTimeout: 600_000,
  })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'open', messages: [{ value: 'inside', partition: 1 }] })
  await cluster.dmq('produce', 'open', '-p', '1', '--value', 'behind')

  for (const query of [{}, { newestFirst: 'true' }, { newestFirst: 'true', limit: 1 }])
    assert.equal((await search('open', query)).at(-1)!.unstable, 2)
  assert.equal((await search('open', { partition: 0 })).at(-1)!.unstable, undefined)
  const { out, err } = await runDmq(cluster.url, '', ['consume', 'open', '--values'])
  assert.equal(out.trim(), 'a\nb')
  assert.match(err, /leaves out up to 2 records in or behind an open transaction/)

  await transaction.commit()
  await producer.disconnect()
  await until('all are read', async () => valuesOf(await search('open')).length === 4)
  assert.equal((await search('open')).at(-1)!.unstable, undefined)
})

test('a stream through a metadata node ends when its broker hangs and is fenced', async () => {
  await using own = await Cluster.start({ metadata: 1, storage: 1 })
  await createTopic(own, 'followed')
  const following = await until('it is read', () =>
    fetch(`${own.metadata[0]!.url}/api/v1/metadata/records/followed?live=true`).then(
      answer => answer.ok && answer,
    ),
  )
  own.storage[0]!.pause()
  const ended = assert.rejects(following.text())
  await fence(own, 101)
  await ended
})

test('the place to go on from may name 5,000 partitions', async () => {
  await write('wide', 1, numbers(2))
  const from = Array.from(
    { length: 5_000 },
    (_, partition) => `${partition}:${partition === 0 ? 1 : 12_345_678}`,
  ).join()
  assert.match(
    await (await served(`${cluster.url}/api/v1/metadata/records/wide?from=${from}`)).text(),
    /"value":"1"/,
  )
})

test('records that come over REST get the codec of their topic', async () => {
  await createTopic(cluster, 'packed', { config: { 'compression.type': 'zstd' } })
  const value = 'x'.repeat(500_000)
  const headers = { 'content-type': 'application/x-ndjson' }
  await fetch(urlOf('packed', 1), { method: 'POST', headers, body: JSON.stringify({ value }) })
  assert.deepEqual(valuesOf(await search('packed', { from: 'earliest' })), [value])
  const bytes = await until(
    'its size is known',
    async () => (await cluster.read('/figures/topics?name=packed')).body.topics[0].bytes || null,
  )
  assert.ok(bytes < 1_000, `${bytes}`)
})

test('an error repeats only the start of a long place to go on from', async () => {
  await write('mistyped', 1, numbers(1))
  const answer = await served(`${urlOf('mistyped')}?from=${'x'.repeat(5_000)}`)
  assert.match(JSON.parse(await answer.text()).error.message, /^from is "x{200}"; expected /)
})

async function writeLines(topic: string, records: readonly object[]): Promise<void> {
  const body = records.map(record => JSON.stringify(record)).join('\n')
  const response = await fetch(urlOf(topic), {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
    body,
  })
  assert.doesNotMatch(await response.text(), /error/)
}

test('newest first shows an import of old records where it has arrived, and hides nothing behind it', async () => {
  await createTopic(cluster, 'import', { numPartitions: 2 })
  const began = Date.now() - 60_000
  await writeLines(
    'import',
    Array.from({ length: 100 }, (_, i) => ({ partition: i % 2, value: `${i}`, timestamp: began + i })),
  )
  await writeLines('import', Array(20).fill({ partition: 0, value: 'old', timestamp: began - 3_600_000 }))
  const lines = await search('import', { newestFirst: 'true', limit: 24 })
  assert.deepEqual(
    lines.flatMap(({ value }) => value ?? []),
    ['99', ...Array(20).fill('old'), '98', '97', '96'],
  )
})

test('a live search that goes on says how many offsets were deleted meanwhile', async () => {
  await createTopic(cluster, 'gap', { numPartitions: 1 })
  await writeLines(
    'gap',
    Array.from({ length: 4 }, (_, i) => ({ value: `${i}` })),
  )
  const deleted = await runDmq(cluster.url, '', [
    'topic',
    'delete-records',
    'gap',
    '--partition',
    '0',
    '--before',
    '3',
  ])
  assert.equal(deleted.code, 0, deleted.err)
  const lines = await search('gap', { live: 'true', from: '0:1', limit: 1 })
  assert.deepEqual([lines.flatMap(({ value }) => value ?? []), lines.at(-1)!.deleted], [['3'], 2])
})
