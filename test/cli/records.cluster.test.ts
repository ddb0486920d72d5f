import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { sealedBatch } from '../../src/shared/protocol/kafka/records.ts'
import { runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { answers } from '../harness/node-process.ts'
import { root } from '../harness/program.ts'
import { until } from '../harness/until.ts'

/** Tests the commands that write and read records at a terminal. */
let cluster: InnerCluster

const run = (input: string, ...args: readonly string[]) => runDmq(cluster.url, input, args)

function start(...args: readonly string[]): ChildProcess {
  return spawn(process.execPath, [join(root, 'bin', 'dmq.mjs'), ...args], {
    env: { ...process.env, DMQ_BOOTSTRAP: cluster.url },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
}

before(async () => {
  cluster = await InnerCluster.start()
  await kafkaPort(cluster)
})
after(() => cluster?.[Symbol.asyncDispose]())

test('lines are written with their keys, and shown with time, place and headers', async () => {
  await createTopic(cluster, 'orders', { numPartitions: 3 })
  const written = await run(
    'o-1:12\no-2:7\no-1:9\n',
    'produce',
    'orders',
    '--key-separator',
    ':',
    '-H',
    'by=shop',
  )
  assert.deepEqual(written, { code: 0, out: '3 records written to orders\n', err: '' })
  const { out } = await run('', 'consume', 'orders')
  const lines = out.trim().split('\n')
  assert.equal(lines.length, 3)
  for (const line of lines) assert.match(line, /^[\d: -]+Z {2}\d:\d {2}o-\d {2}\d+ {2}by=shop$/)
  const places = lines.filter(line => line.includes('o-1')).map(line => line.split('  ')[1]!.split(':')[0])
  assert.equal(new Set(places).size, 1, 'a key has one partition')
})

test('what is read can be written elsewhere; the newest, and those with a text, are found', async () => {
  for (const topic of ['from', 'to'])
    await createTopic(cluster, topic, { numPartitions: topic === 'to' ? 1 : 4 })
  const values = Array.from({ length: 2_000 }, (_, i) => `${i}`)
  await run(values.map(value => `${value}:${value}`).join('\n'), 'produce', 'from', '--key-separator', ':')
  const { out: json } = await run('', 'consume', 'from', '--json')
  assert.match((await run(json, 'produce', 'to', '--json')).out, /"written": 2000/)
  const copied = (await run('', 'consume', 'to', '--values')).out.trim().split('\n')
  assert.deepEqual(
    copied.toSorted((a, b) => Number(a) - Number(b)),
    values,
  )
  assert.equal((await run('', 'consume', 'to', '--values', '--from', '-3')).out.trim().split('\n').length, 3)
  assert.equal((await run('', 'consume', 'from', '--values', '--contains', '1999')).out, '1999\n')
  assert.equal(
    (await run('', 'consume', 'to', '--values', '--from', '1998', '-n', '1')).out,
    `${copied[1_998]}\n`,
  )
})

test('only \\n ends a record that is written', async () => {
  for (const topic of ['lines', 'lines-again']) await createTopic(cluster, topic)
  const text = 'one\u2028\u2029rec\rord\nanother\n'
  assert.match((await run(text, 'produce', 'lines')).out, /^2 records/)
  const { out: json } = await run('', 'consume', 'lines', '--json')
  assert.match((await run(json, 'produce', 'lines-again', '--json')).out, /"written": 2/)
  assert.equal((await run('', 'consume', 'lines-again', '--values')).out, text)
})

test('who follows a topic sees what comes', async () => {
  await createTopic(cluster, 'live', { numPartitions: 2 })
  await run('', 'produce', 'live', '--value', 'before')
  let out = ''
  const following = start('consume', 'live', '--values', '--follow', '--from', '-1', '-n', '2')
  const ended = once(following, 'close')
  for await (const chunk of following.stdout!) {
    // The newest record arrives at once. The next one is written only now, so the command has to wait for it.
    if (out === '') await run('', 'produce', 'live', '--value', 'later', '--key', 'k')
    out += chunk
  }
  await ended
  assert.equal(out, 'before\nlater\n')
})

test('an open transaction is shown, and an operator ends it', async () => {
  await createTopic(cluster, 'bills')
  const kafka = new Kafka({ brokers: [`localhost:${await kafkaPort(cluster)}`], logLevel: logLevel.NOTHING })
  const clientWith = (transactionalId: string) =>
    kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  const producer = clientWith('billing')
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'bills', messages: [{ value: 'x' }] })
  assert.match((await run('', 'transaction', 'list', '--open')).out, /^billing +Ongoing +\d{4}-/m)
  assert.match((await run('', 'transaction', 'describe', 'billing')).out, /^partitions +bills-0$/m)

  assert.equal((await run('', 'transaction', 'abort', 'billing')).code, 0)
  await assert.rejects(transaction.commit())
  assert.equal((await run('', 'transaction', 'list', '--open')).out, 'no transaction is open\n')
  assert.equal((await run('', 'consume', 'bills')).out, '')
  assert.match((await run('', 'transaction', 'describe', 'nobody')).err, /UNKNOWN_TRANSACTIONAL_ID/)
  const next = clientWith('billing again')
  await next.connect()
  const committed = await next.transaction()
  await committed.send({ topic: 'bills', messages: [{ value: 'first' }, { value: 'last' }] })
  await committed.commit()
  await until('every partition knows of it', async () => {
    const { out } = await run('', 'transaction', 'describe', 'billing again')
    return /CompleteCommit/.test(out) || null
  })
  assert.equal(
    (await run('', 'consume', 'bills', '--values', '--from', '-1')).out,
    'last\n',
    'markers do not count',
  )
  await Promise.all([producer.disconnect(), next.disconnect()])
})

test('a batch that nobody can read is shown as that, and hides nothing behind it', async () => {
  await createTopic(cluster, 'odd', { config: { 'dmq.validate.compressed.batches': 'false' } })
  const client = await RawClient.connect(await kafkaPort(cluster))
  // The records need current timestamps: retention may delete old ones at any moment.
  const now = Date.now()
  const shape = { first: now, latest: now, lastDelta: 1, count: 2 }
  const records = sealedBatch(Buffer.from('no gzip'), { ...shape, attributes: 1 })
  const topics = [{ name: 'odd', partitions: [{ index: 0, records }] }]
  await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 10_000, topics })
  client.close()
  const following = run('', 'consume', 'odd', '--follow', '--from', 'earliest', '-n', '2')
  await run('', 'produce', 'odd', '--value', 'sound')
  assert.match((await following).out, /0:0 .*nobody can read this batch.*\n.* 0:2 .*sound\n/)

  const piped = await run('', 'consume', 'odd', '--values', '--contains', 'sound')
  assert.equal(piped.out, 'sound\n')
  assert.match(piped.err, /partition 0 cannot be read at offset 0: .*The batch has the offsets 0 to 1/)
})

test('records that their only broker cannot read end the command, and its log has the file', async () => {
  await using small = await startKafkaCluster(1)
  const [storage] = small.storage
  await createTopic(small, 'damaged')
  await small.dmq('produce', 'damaged', '--value', 'text')
  await storage!.end('SIGTERM')
  const [segment] = globSync(join(storage!.folder, 'records/logs/*/*.log'))
  const bytes = readFileSync(segment!)
  writeFileSync(segment!, bytes.fill(0, bytes.length - 4))
  storage!.start()
  await answers(storage!, '/health/ready')

  await assert.rejects(
    small.dmq('consume', 'damaged'),
    /RECORDS_UNREADABLE: damaged: broker 101 leads partition 0, and cannot read its records from offset 0 on/,
  )
  const [{ reason }] = storage!.logged('records.lost')
  assert.ok(reason.startsWith(segment!), reason)
})

test('what is wrong is said in a line', async () => {
  const missing = await run('', 'consume', 'missing')
  assert.deepEqual(missing, { code: 1, out: '', err: 'dmq: UNKNOWN_TOPIC: topic missing does not exist\n' })
  const bad = await run('{"value":"good"}\nbad\n', 'produce', 'orders', '--json')
  assert.equal(bad.code, 1)
  assert.match(`${bad.out}${bad.err}`, /a record is expected.*headers.*name.*value.*1 record written before/)
  for (const place of ['noon', 'now-1'])
    assert.match(
      (await run('', 'consume', 'orders', '--from', place)).err,
      new RegExp(`from is "${place}"; expected earliest`),
    )
})

test('how much a topic holds is told, how far a move is, and how long a broker takes to be empty', async () => {
  await using pair = await InnerCluster.start(2)
  const port = await kafkaPort(pair)
  await createTopic(pair, 'large')
  const producer = new Kafka({ brokers: [`localhost:${port}`], logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  const value = Buffer.alloc(200_000)
  for (let i = 0; i < 10; i++) await producer.send({ topic: 'large', messages: [{ value }] })
  await producer.disconnect()
  const shown = await pair.dmq('topic', 'describe', 'large')
  assert.match(shown, /^holds +10 records, 2\.0 MB$/m)
  assert.match(shown, /^ +0 +1 +0 +1 +1 +- +- +0 to 10 +10 +2\.0 MB +20[\d-]+ [\d:]+Z$/m)

  await pair.dmq('reassign', 'throttle', '--bytes-per-second', '1000')
  await pair.dmq('broker', 'decommission', '1')
  await until('something is copied', async () =>
    /^large-0 .* MOVING +\d.* K?B of 2\.0 MB /m.test(await pair.dmq('reassign', 'list')),
  )
  const bytesLeft = await until('a heartbeat has told how much the broker holds', async () => {
    const status = JSON.parse(await pair.dmq('broker', 'decommission', '1', '--status', '--json'))
    return status.bytesLeft > 0 && status.bytesLeft
  })
  assert.ok(bytesLeft < 2_100_000, `${bytesLeft} bytes are left`)

  await pair.dmq('reassign', 'throttle', '--bytes-per-second', 'none')
  const done = await pair.dmq('broker', 'decommission', '1', '--wait', '--json')
  assert.deepEqual([JSON.parse(done).done, JSON.parse(done).bytesLeft], [true, 0])
})
