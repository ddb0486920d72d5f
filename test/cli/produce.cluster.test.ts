import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { runDmq, startDmq } from '../harness/cli.ts'
import fc from '../harness/fast-check.ts'
import { ask } from '../harness/http.ts'

/** Tests `dmq produce` with what people really pipe into it, and the REST API below it. */
let cluster: Cluster
before(async () => {
  cluster = await startCluster({ brokers: 3 })
})
after(() => cluster?.stop())

const withinMs = 120_000
const run = (input: string | Buffer, ...args: string[]) => runDmq(cluster.restUrl, input, args)
const latin1 = (text: string) => Buffer.from(text, 'latin1')
const textOf = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString('latin1')
const stored = async (topic: string) =>
  (await cluster.records(topic)).map(one => [textOf(one.keyBytes), textOf(one.valueBytes)])

async function post(broker: number, path: string, body: string | Buffer) {
  const { host, port } = (await ask('GET', `${cluster.restUrl}/api/v1/metadata/brokers/${broker}`)).body
  const headers = { 'content-type': 'application/x-ndjson' }
  const answer = await fetch(`http://${host}:${port}/api/v1/storage/records/${path}`, {
    method: 'POST',
    headers,
    body,
  })
  const lines = (await answer.text())
    .split('\n')
    .filter(line => line !== '')
    .map(line => JSON.parse(line))
  return { lines, ticket: answer.headers.get('x-next-ticket') }
}

test('lines are written while the input stays open, and a signal says how far it came', async () => {
  await cluster.createTopic('tail')
  const child = startDmq(cluster.restUrl, ['produce', 'tail'])
  child.stdin!.write('one\ntwo\nhalf a li')
  await cluster.records('tail', { atLeast: 2, withinMs })
  child.kill('SIGINT')
  assert.deepEqual(await child.ended, {
    code: 1,
    out: '',
    err: 'dmq: INTERRUPTED: stopped by a signal (2 records written before, up to line 2; no later line is written)\n',
  })
  assert.deepEqual(await stored('tail'), [
    [null, 'one'],
    [null, 'two'],
  ])
})

test('plain lines keep their bytes, less the marks of Windows; a flag keeps those too', async () => {
  const input = latin1('\xef\xbb\xbfk1:first\r\nk\xe4:M\xfcller\nk3:\xff\xfe\n\nlast')
  await Promise.all(['plain', 'kept'].map(topic => cluster.createTopic(topic)))
  const { err } = await run(input, 'produce', 'plain', '--key-separator', ':')
  assert.equal(err, 'dmq: a line has no ":": such lines are written whole, without a key\n')
  const rest = [
    ['k\xe4', 'M\xfcller'],
    ['k3', '\xff\xfe'],
    [null, ''],
    [null, 'last'],
  ]
  assert.deepEqual(await stored('plain'), [['k1', 'first'], ...rest])
  await run(
    Buffer.concat([input, latin1('\nk4:\0')]),
    'produce',
    'kept',
    '--key-separator',
    ':',
    '--keep-bytes',
  )
  assert.deepEqual(await stored('kept'), [['\xef\xbb\xbfk1', 'first\r'], ...rest, ['k4', '\0']])
})

test('writing stops at a bad line, and names it and its field', async () => {
  const good = '{"key":"k","value":"ok"}\r\n'
  const cases: [input: string | Buffer, flags: string[], expected: RegExp, written: number][] = [
    [Buffer.from('one\r\n', 'utf16le'), [], /line 1: it has zero bytes, as UTF-16 does; save it as UTF-8/, 0],
    [
      Buffer.concat([latin1('a\n'), Buffer.from('two\r\n', 'utf16le')]),
      ['-k', 'k'],
      /line 2: it has zero bytes/,
      1,
    ],
    [
      `\ufeff${good}\n{"value":{"sum":12}}\n${good}`,
      ['--json'],
      /line 3: value is an object.*1 record written before, up to line 2; no later/,
      1,
    ],
    // These are refused by the node, which knows the topic.
    [
      `${good}{"value":"no key"}\n${good}`,
      ['--json'],
      /INVALID_RECORD.*line 2: the topic is compacted.*no later line/,
      1,
    ],
    [
      `a\n${'x'.repeat(2_000)}\nb\n`,
      ['-k', 'k'],
      /MESSAGE_TOO_LARGE: line 2: .*max\.message\.bytes of the topic is 1000/,
      1,
    ],
    [`a\n${'x'.repeat(9_000_000)}`, ['-k', 'k'], /MESSAGE_TOO_LARGE: line 2: it takes over 8\.4 MB/, 1],
  ]
  for (const [i, [input, flags, expected, written]] of cases.entries()) {
    await cluster.createTopic(`bad-${i}`, {
      config: { 'cleanup.policy': 'Compact', 'max.message.bytes': '1KB' },
    })
    const { code, err } = await run(input, 'produce', `bad-${i}`, ...flags)
    assert.match(err, expected)
    assert.deepEqual([code, (await stored(`bad-${i}`)).length], [1, written], err)
  }
})

test('REST refuses the same by line, and writes the other lines', async () => {
  await cluster.createTopic('rest')
  const cases: [string | Buffer, RegExp | null][] = [
    ['\ufeff{"value":"a"}\r', null],
    [latin1('{"value":"M\xfcller"}'), /not UTF-8/],
    [Buffer.from('{"value":"a"}', 'utf16le'), /UTF-16/],
    ['{"value":{"base64":"not base64!!"}}', /value\.base64 is not base64/],
    ['{"key":{"base64":"QQ==QQ=="}}', /key\.base64 is not base64/],
    ['{"value":{"base64":"_-8"}}', null],
    ['{"value":"\\ud800"}', /value has half a character/],
    ['{"headers":[{"name":"n","value":1}]}', /headers\[0\]\.value is a number/],
    ['{"sum":12}', /"sum" is not a field/],
    ['[{"value":"a"}]', /it is a list/],
    ['{"timestamp":"2026-12-24"}', /timestamp is a text/],
    ['{"timestamp":9000000000000}', /too far from the broker's clock/],
    ['{"partition":1}', /there is no partition 1/],
  ]
  const { lines } = await post(
    1,
    'rest',
    Buffer.concat(cases.flatMap(([line]) => [Buffer.from(line), Buffer.from('\n')])),
  )
  for (const [i, [, expected]] of cases.entries()) {
    assert.equal(lines[i].error?.line, expected === null ? undefined : i + 1)
    if (expected !== null) assert.match(lines[i].error.message, expected)
  }
  assert.deepEqual(await stored('rest'), [
    [null, 'a'],
    [null, '\xff\xef'],
  ])
})

test('a line that may not be meant so is written, and that is said once', async () => {
  await cluster.createTopic('doubts')
  const seconds = '{"timestamp":1700000000}\n'.repeat(2)
  assert.match(
    (await run(seconds, 'produce', 'doubts', '--json')).err,
    /^[^\n]*looks like no milliseconds[^\n]*\n$/,
  )
  assert.match((await run('a\rb\r', 'produce', 'doubts')).err, /a line has \\r inside/)
})

test('with --json, a flag works or is refused', async () => {
  await cluster.createTopic('flags', { partitions: 3 })
  const line = '{"offset":5,"partition":0,"key":"old","value":"v","headers":[{"name":"a","value":"1"}]}'
  await run(line, 'produce', 'flags', '--json', '-k', 'new', '-H', 'b=2', '-p', '2')
  const { partition, key, headers } = (await cluster.records('flags'))[0]!
  assert.deepEqual([partition, key, headers], [2, 'new', { a: '1', b: '2' }])
  assert.equal((await run(line, 'produce', 'flags', '--json', '--key-separator', ':')).code, 2)
})

test('batches are cut to the limit of the topic', async () => {
  await cluster.createTopic('small', { config: { 'max.message.bytes': '10000' } })
  const values = Array.from({ length: 3_000 }, (_, i) => `${i}`)
  assert.equal((await run(values.join('\n'), 'produce', 'small')).out, '3000 records written to small\n')
  assert.deepEqual(
    (await cluster.records('small')).map(({ value }) => value),
    values,
  )
})

test('a limit that is lowered, and a leader that hangs, end no stream', async () => {
  await cluster.createTopic('lowered', { partitions: 3 })
  const child = startDmq(cluster.restUrl, ['produce', 'lowered', '--key-separator', ':', '--timeout', '2m'])
  child.stdin!.write('first:v\n')
  await cluster.records('lowered', { atLeast: 1, withinMs })
  await run('', 'topic', 'alter', 'lowered', '-c', 'max.message.bytes=1000')
  await cluster.createTopic('known-everywhere')
  await cluster.broker(2).pause()
  child.stdin!.end(Array.from({ length: 500 }, (_, i) => `${i}:v\n`).join(''))
  assert.equal((await child.ended).out, '501 records written to lowered\n')
  await cluster.broker(2).resume()
  await cluster.settled({ withinMs })
  assert.equal((await cluster.records('lowered')).length, 501)
})

test('a request that is repeated at another node is written once, though the topic has changed', async () => {
  await cluster.createTopic('twice', { partitions: 2, config: { 'max.message.bytes': '300' } })
  const body = Array.from({ length: 100 }, (_, i) =>
    JSON.stringify({ key: i % 2 ? `${i}` : null, value: `${i}` }),
  ).join('\n')
  const { ticket } = await post(1, 'twice?ticket=new', '')
  const first = await post(1, `twice?ticket=${ticket}`, body)
  assert.ok(first.lines.length > 10 && first.lines.length < 100, 'only what a leader knows again is taken')

  await run('', 'topic', 'alter', 'twice', '-p', '5', '-c', 'max.message.bytes=1MB')
  await cluster.settled({ withinMs })
  assert.deepEqual((await post(2, `twice?ticket=${ticket}`, body)).lines, first.lines)
  assert.equal((await cluster.records('twice')).length, first.lines.length)
})

test('any bytes survive consume --json | produce --json', async () => {
  const bytes = fc.option(
    fc.oneof(
      fc.uint8Array(),
      fc.string({ unit: 'binary' }),
      fc.constantFrom('\ufeffa', 'a\r', '\n', '\u2028'),
    ),
  )
  const headers = fc.array(fc.record({ name: fc.string({ unit: 'binary' }), value: bytes }), { maxLength: 3 })
  const records = await fc.sample(fc.record({ key: bytes, value: bytes, headers }), { seed: 1, numRuns: 200 })
  await Promise.all(['from', 'to'].map(topic => cluster.createTopic(topic, { replicas: 1 })))
  await cluster.produce('from', ...records)
  await run((await run('', 'consume', 'from', '--json')).out, 'produce', 'to', '--json')

  const whole = async (topic: string) =>
    (await cluster.records(topic)).map(one => ({ ...one, headerList: one.headerList }))
  assert.equal((await whole('from')).length, 200)
  assert.deepEqual(await whole('to'), await whole('from'))
})

test('writing goes on at another node when its node is killed, and each record is there once', async () => {
  await cluster.createTopic('failover', { partitions: 3 })
  const child = startDmq(cluster.restUrl, ['produce', 'failover', '--key-separator', ':', '--timeout', '2m'])
  const keys: string[] = []
  const feed = (count: number): void => {
    const next = Array.from({ length: count }, (_, i) => `${keys.length + i}`)
    keys.push(...next)
    child.stdin!.write(next.map(key => `${key}:v\n`).join(''))
  }
  for (const id of [1, 2, 3]) {
    const atLeast = keys.length + 1
    feed(12_000)
    await cluster.records('failover', { atLeast, withinMs })
    await cluster.broker(id).kill()
    await cluster.records('failover', { atLeast: keys.length, withinMs })
    await cluster.broker(id).start()
    await cluster.settled({ withinMs })
  }
  child.stdin!.end()
  assert.deepEqual(await child.ended, { code: 0, out: '36000 records written to failover\n', err: '' })
  assert.deepEqual((await cluster.records('failover')).map(({ key }) => key).sort(), keys.sort())
})

test('records are written and read without the quorum, at a storage node that is named', async () => {
  await using alone = await startCluster({ topics: { orders: 1 } })
  const { host, port } = (await ask('GET', `${alone.restUrl}/api/v1/metadata/brokers/1`)).body
  await (await alone.controller()).kill()
  const both = `${alone.restUrl}, ${host}:${port}`
  assert.equal((await runDmq(both, 'one\n', ['produce', 'orders'])).out, '1 record written to orders\n')
  assert.equal((await runDmq(both, '', ['consume', 'orders', '--values'])).out, 'one\n')
  const { err } = await runDmq(alone.restUrl, '', ['consume', 'orders', '--timeout', '0'])
  assert.match(err, /Without metadata nodes, name a storage node with -b/)
})
