import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { FolderSource } from '../../src/clients/copy/folder/folder-source.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { covers } from '../../src/shared/protocol/kafka/copied-batches.ts'
import { PIECES, piecesBytes } from '../../src/shared/protocol/rest/copy-schemas.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { dmq } from '../harness/cli.ts'
import {
  batchOfValues,
  copy,
  refusedCopy,
  runCopy,
  sourceAt,
  startCopy,
  targetAt,
  topicOfBatches,
} from '../harness/copying.ts'
import { MemoryDisk } from '../harness/disks/memory-disk.ts'
import { ask } from '../harness/http.ts'
import { clientOf, consumed } from '../harness/kafka/kafkajs.ts'
import { batch } from '../harness/kafka/requests.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { freePorts } from '../harness/ports.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { backUp, copied, OneTopic, storeOn } from '../unit/clients/copy/scene.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-copy-'))
after(() => rmSync(home, { recursive: true }))
const from = ({ brokers }: Cluster): string => `--from kafka://${brokers}`
const values = (...all: string[]) => all.map(value => ({ value, partition: 0 }))
const contentOf = async (cluster: Cluster, topic: string) =>
  (await cluster.records(topic)).map(({ offset, value }) => `${offset}:${value}`)

async function setGroup({ brokers }: Cluster, groupId: string, topic: string, offset: number): Promise<void> {
  const admin = clientOf(brokers).admin()
  await admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: `${offset}` }] })
  await admin.disconnect()
}

test('a cluster is deleted and comes back from its backup, with its groups; also under another name, up to a time, and in a test', async () => {
  const folder = join(home, 'backup')
  const time = Date.now() - 60_000
  {
    await using source = await startCluster({
      topics: { orders: 2, empty: 1 },
      config: { 'log.retention.ms': '-1' },
    })
    await source.produce('orders', ...['a', 'b'].map(value => ({ value, partition: 0, timestamp: time })))
    assert.match(await copy(`${from(source)} --to ${folder}`), /copied 2 records .* of 2 topics/)
    const file = join(folder, 'orders-0', `${'0'.repeat(20)}.log`)
    const { size } = statSync(file)
    appendFileSync(file, 'what a killed run has left')
    writeFileSync(join(folder, 'orders-0', `${'7'.repeat(20)}.log`), 'the same')
    await copy(`${from(source)} --to ${folder}`)
    assert.deepEqual([statSync(file).size, readdirSync(join(folder, 'orders-0')).length], [size, 1])
    await source.produce('orders', ...values('c', 'd'))
    await setGroup(source, 'billing', 'orders', 3)
    assert.match(await copy(`${from(source)} --to ${folder}`), /copied 2 records .* 1 group/)
  }
  assert.match(await copy(`--from ${folder} --verify`), /whole: 2 topics, 4 records/)

  await using target = await startCluster({ brokers: 3 })
  const restore = `--from ${folder} --to ${target.restUrl} --finish`
  assert.match(
    await refusedCopy(`${restore} --config retention.ms=1000`),
    /would not keep all records.*--accept-retention/,
  )
  await copy(`${restore} -r 3`)
  await target.produce('orders', ...values('e'))
  assert.deepEqual(await contentOf(target, 'orders'), ['0:a', '1:b', '2:c', '3:d', '4:e'])
  assert.deepEqual(
    (await consumed(clientOf(target.brokers), 'orders', 2, 'billing')).map(({ value }) => value),
    ['d', 'e'],
  )
  assert.equal(
    (await ask('GET', `${target.restUrl}/api/v1/metadata/topics/orders`)).body.config['retention.ms'],
    '-1',
  )

  assert.match(await refusedCopy(restore), /has a topic \w+ that is not a copy/)
  await copy(`${restore} --topic orders --rename orders=then --until ${new Date(time).toISOString()}`)
  assert.deepEqual(
    [await contentOf(target, 'then'), (await contentOf(target, 'orders')).length],
    [['0:a', '1:b'], 5],
  )
  assert.match(await dmq([target.restUrl], 'group', 'describe', 'billing'), /then\W+0\s+2\s+2\s+0/)

  await using inTest = await startCluster({ from: folder })
  await inTest.produce('orders', ...values('own'))
  assert.equal((await contentOf(inTest, 'orders')).at(-1), '4:own')

  const script = `const { startCluster } = await import('dmq/testing'); await using cluster = await startCluster({ from: process.argv[1] }); console.log((await cluster.records('orders')).length)`
  const running = promisify(execFile)(process.execPath, ['--input-type=module', '-e', script, folder], {
    env: { ...process.env, DMQ_TEST_PROCESSES: '1' },
  })
  assert.equal((await running).stdout, '4\n')
})

test('a standby follows new topics and partitions, refuses other writers, outlives a deleted source topic, and is promoted', async t => {
  await using source = await startCluster({ topics: { orders: 1, brief: 1 } })
  await using target = await startCluster({ brokers: 2 })
  const writer = clientOf(source.brokers).producer({ idempotent: true })
  await writer.connect()
  await writer.send({ topic: 'orders', messages: values('a') })
  await writer.disconnect()
  await source.produce('brief', ...values('stays'))
  const [port] = await freePorts(1)
  const following = startCopy(`${from(source)} --to ${target.restUrl} --follow --metrics 127.0.0.1:${port}`)
  t.after(() => following.child.kill('SIGKILL'))
  const metric = (line: string) =>
    until(line, async () =>
      (await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).includes(`\ndmq_copy_${line}\n`),
    )
  await metric('records_total 2')
  const early = clientOf(target.brokers).producer()
  await early.connect()
  await assert.rejects(early.send({ topic: 'orders', messages: values('early') }), {
    type: 'POLICY_VIOLATION',
  })
  await early.disconnect()
  await assert.rejects(target.produce('orders', ...values('early')), /being copied/)
  await assert.rejects(
    dmq([target.restUrl], 'produce', 'orders', '--value', 'early'),
    /being copied.*dmq topic promote/,
  )

  await source.deleteTopic('brief')
  await source.createTopic('brief')
  await source.produce('brief', ...values('of', 'another'))
  await source.createTopic('later', { partitions: 2 })
  await dmq([source.restUrl], 'topic', 'alter', 'orders', '--partitions', '2')
  await source.settled()
  const ifUnknown = (error: Error) => (/has no partition/.test(error.message) ? null : Promise.reject(error))
  for (const topic of ['later', 'orders'])
    await until('the broker knows the partition', () =>
      source.produce(topic, { value: 'new', partition: 1 }).catch(ifUnknown),
    )
  await metric('records_total 4')
  await metric('stopped 1')
  assert.deepEqual(
    [await contentOf(target, 'brief'), await contentOf(target, 'later')],
    [['0:stays'], ['0:new']],
  )

  assert.match(await dmq([target.restUrl], 'topic', 'promote', '--all'), /3 topics opened/)
  await target.settled()
  await source.produce('orders', ...values('too late'))
  await metric('stopped 3')
  // Both clusters have given out the same first producer id.
  const own = clientOf(target.brokers).producer({ idempotent: true })
  await own.connect()
  await own.send({ topic: 'orders', messages: values('own') })
  await own.disconnect()
  assert.deepEqual((await contentOf(target, 'orders')).sort(), ['0:a', '0:new', '1:own'])
  following.child.kill('SIGTERM')
  const { code, err } = await following.ended
  assert.deepEqual(
    [code, /brief: (the source has deleted it|.*copy of another topic)/.test(err)],
    [1, true],
    err,
  )
})

test('a log that begins at 5,000,000, inside a batch, begins there on all replicas; groups come from all brokers', async () => {
  await using source = await startCluster({ brokers: 3, topics: { empty: 3 } })
  await using target = await startCluster({ brokers: 3 })
  await topicOfBatches(source.restUrl, 'late', [
    ...covers(0, 4_999_998),
    batchOfValues('gone', 'too', 'first', 'second'),
  ])
  await dmq([source.restUrl], 'topic', 'delete-records', 'late', '-p', '0', '--before', '5000000')
  const names = Array.from({ length: 9 }, (_, i) => `group-${i}`)
  await Promise.all(names.map((name, i) => setGroup(source, name, 'late', 5_000_000 + (i % 3))))
  const read = async ({ restUrl }: Cluster, path: string) =>
    (await ask('GET', `${restUrl}/api/v1/metadata${path}`)).body
  assert.equal(
    new Set((await read(source, '/consumer-groups')).groups.map(({ coordinator }: any) => coordinator)).size,
    3,
  )

  await copy(`${from(source)} --to ${target.restUrl} -r 3 --finish`)
  assert.deepEqual(await contentOf(target, 'late'), ['5000000:first', '5000001:second'])
  assert.equal((await read(target, '/topics/empty')).numPartitions, 3)
  for (const [i, name] of names.entries())
    assert.deepEqual(
      (await target.committed(name)).map(({ offset }) => offset),
      [5_000_000 + (i % 3)],
    )
  for (const { host, port } of (await read(target, '/brokers')).brokers)
    await until(`the replica at ${port} begins there`, async () => {
      const { body } = await ask('GET', `http://${host}:${port}/api/v1/storage/partitions/late/0`)
      return body.logStartOffset === 5_000_000 && body.leo === 5_000_002
    })
})

test('a standby warns if the source has compacted what came during a pause longer than its tombstones last', async () => {
  await using target = await startCluster()
  const notesOf = async (name: string, { days = 2, hole = 1, policy = 'compact' }) => {
    const source = Object.assign(new OneTopic(), { config: { 'cleanup.policy': policy } })
    const [timestamp, to] = [Date.now(), targetAt(target.restUrl)]
    const options = {
      groups: null,
      renamed: new Map([['t', name]]),
      clock: { ...nodeClock, epoch: () => timestamp + days * 86_400_000 },
    }
    source.add(['a'], { timestamp }).end += 1
    const first = await copied(source.add(['b'], { timestamp }), to, options)
    source.end += hole
    const second = await copied(source.add(['c'], { timestamp }), to, options).finally(() => to.close())
    assert.deepEqual([first.notes, second.faults, second.copy.totals.records], [[], [], 1])
    return second.notes.join()
  }
  assert.match(await notesOf('late', {}), /^t: .*keys that were deleted since may live on/)
  assert.equal(await notesOf('soon', { days: 0.5 }), '')
  assert.equal(await notesOf('whole', { hole: 0 }), '')
  assert.equal(await notesOf('plain', { policy: 'delete' }), '')
})

// In this process, memory that is given back is overwritten.
test('records of all sizes arrive unchanged, though their memory is used again', async () => {
  await using cluster = await startCluster({ topics: { t: 8 } })
  for (let i = 0; i < 80; i++)
    await cluster.produce('t', { partition: i % 8, value: `${i}.`.repeat(1 + 40 * i * i) })
  const { hostname: host, port } = new URL(`kafka://${cluster.brokers[0]}`)
  const source = sourceAt({ host, port: Number(port) })
  const target = targetAt(cluster.restUrl)
  const disk = new MemoryDisk()
  const as = (name: string) => ({ topics: ['t'], renamed: new Map([['t', name]]), clock: nodeClock })
  try {
    await backUp(source, disk, { clock: nodeClock })
    await copied(source, target, as('direct'))
    await copied(await FolderSource.open(storeOn(disk)), target, as('restored'))
  } finally {
    source.close()
    await target.close()
  }
  const expected = (await contentOf(cluster, 't')).sort()
  assert.equal(expected.length, 80)
  for (const name of ['direct', 'restored'])
    assert.deepEqual((await contentOf(cluster, name)).sort(), expected)
})

test('mistakes in the command line end it before anything is written', async () => {
  await using source = await startCluster({ topics: { orders: 1 } })
  const to = `--to ${join(home, 'never')}`
  const mistakes = {
    [`${from(source)} ${to} --config cleanup.policy=compcat`]: /--config: .*compcat/,
    [`${from(source)} ${to} --until 2026-02-30T00:00:00Z`]: /Expected a time/,
    [`${from(source)} --to kafka:/localhost:1`]: /expected a folder, s3:\S+ or metadata nodes/,
    [`${from(source)} --to=`]: /expected a folder, s3:\S+ or metadata nodes/,
    [`--from http://localhost:1 ${to}`]: /expected a folder, s3:\S+ or the Kafka port/,
  }
  for (const [line, message] of Object.entries(mistakes)) {
    const { code, err } = await runCopy(line)
    assert.match(err, message)
    assert.equal(code, 2, line)
  }
  assert.match(
    await refusedCopy(`${from(source)} ${to} --topic odr*`),
    /nothing to copy: the source has no topic odr\*/,
  )
  assert.deepEqual(
    readdirSync(join(home, 'never')).filter(name => !name.startsWith('lock')),
    [],
  )
})

test('a promotion is over only when every leader knows of it, however many topics there are', async () => {
  await using cluster = await startKafkaCluster()
  const config = { 'dmq.copy.of': 'a/b' }
  for (const prefix of ['a', 'b']) {
    const bodies = Array.from({ length: 500 }, (_, i) => ({
      topicName: `${prefix}-${i}`,
      assignments: [[101]],
    }))
    const changes = bodies.map(body => ({ method: 'POST', path: '/topics', body }))
    assert.deepEqual(
      (await cluster.write('POST', '/changes', { changes })).body.failures,
      Array(500).fill(null),
    )
  }
  await createTopic(cluster, 'last', { config })
  const [leader] = cluster.storage

  leader!.pause()
  let isOver = false
  const promoting = cluster.dmq('topic', 'promote', '--all', '--timeout', '2m').finally(() => (isOver = true))
  await until(
    'the controller has promoted it',
    async () => (await cluster.read('/topics/last')).body.config['dmq.copy.of'] === undefined,
  )
  // A command that did not wait would be over before another has even started.
  await cluster.dmq('topic', 'list')
  assert.equal(isOver, false)
  leader!.wake()
  assert.equal(await promoting, '1 topic opened: last\n')
  const body = piecesBytes([{ partition: 0, at: 0, start: 0, batches: [batchOfValues('late')] }])
  const late = await fetch(`${leader!.url}/api/v1/storage/copies/last?of=a/b`, {
    method: 'POST',
    headers: { 'content-type': PIECES },
    body,
  })
  assert.match(await late.text(), /NO_COPY/)
})

test('--follow prints its lag without a terminal too, and https:// at an open cluster says what to give', async t => {
  await using source = await startCluster({ topics: { orders: 1 } })
  await using target = await startCluster()
  await source.produce('orders', ...values('a', 'b'))
  const following = startCopy(`${from(source)} --to ${target.restUrl} --follow`)
  t.after(() => following.child.kill('SIGKILL'))
  let told = ''
  following.child.stderr!.on('data', text => (told += text))
  await until(
    () => `the lag in: ${told}`,
    async () => /^dmq: 2 records \(\d+ \w+\) so far, 0 records behind$/m.test(told),
  )
  following.child.kill('SIGTERM')
  assert.equal((await following.ended).code, 0)

  const withTls = targetAt(target.restUrl.replace('http:', 'https:'))
  t.after(() => withTls.close())
  await assert.rejects(withTls.topics(), /speaks no TLS. For an open cluster, give --to with http:/)
})

test('no topic is opened while a group has members at either end; one at the target is left alone', async () => {
  await using source = await startCluster({ topics: { orders: 1 } })
  await using target = await startCluster()
  await source.produce('orders', ...values('a', 'b'))
  await setGroup(source, 'billing', 'orders', 1)
  const line = `${from(source)} --to ${target.restUrl}`
  assert.match(await copy(`${line} --dry-run`), /orders\s+1\s+2\s+orders, new\s+1\n[\s\S]*groups: billing/)
  await copy(line)
  for (const [cluster, where] of [
    [source, 'source'],
    [target, 'target'],
  ] as const) {
    const consumer = clientOf(cluster.brokers).consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: 'orders' })
    await consumer.run({ autoCommit: false, eachMessage: async () => {} })
    assert.match(
      await refusedCopy(`${line} --finish`),
      new RegExp(`no topic is opened: group billing has members at the ${where}`),
    )
    await consumer.disconnect()
  }
  assert.match(await copy(`${line} --finish`), /The topics are open/)
})

test('a node takes only sound batches without producers, at the end of a log that is a copy of that source', async () => {
  await using cluster = await startCluster({ topics: { t: { config: { 'dmq.copy.of': 'a/b' } } } })
  const [{ host, port }] = (await ask('GET', `${cluster.restUrl}/api/v1/metadata/brokers`)).body.brokers
  const send = async (at: number, batches: Buffer[], of = 'a/b') => {
    const body = piecesBytes([{ partition: 0, at, start: 0, batches }])
    const answer: any = await (
      await fetch(`http://${host}:${port}/api/v1/storage/copies/t?of=${of}`, {
        method: 'POST',
        headers: { 'content-type': PIECES },
        body,
      })
    ).json()
    return answer.error?.code ?? answer.partitions[0].end
  }
  const producer = { producerId: 1, producerEpoch: 0 }
  assert.deepEqual(
    [
      await send(0, [batch(1)], 'a/c'),
      await send(0, [batch(1, { producer })]),
      await send(0, [batch(1), batch(1)]),
      await send(0, [batch(1).subarray(0, -1)]),
      await send(0, [batch(1).fill(9, 62)]),
      await send(1, covers(1, 2)),
      await send(0, [batch(2)]),
      await send(0, [batch(2)]),
    ],
    ['NO_COPY', ...Array(4).fill('INVALID_REQUEST'), 0, 2, 2],
  )
})

test('a silent source, a wrong password and a missing right each give one line; with its rights a user backs up, and gets the rules', async () => {
  const silent = createServer(socket => socket.on('error', () => {}))
    .listen(0, '127.0.0.1')
    .unref()
  await once(silent, 'listening')
  const to = `--to ${join(home, 'secure')}`
  assert.match(
    await refusedCopy(`--from kafka://127.0.0.1:${(silent.address() as any).port} ${to} --timeout 300`),
    /no answer from 127.* \(it is silent\)/,
  )
  silent.close()

  await using cluster = await SecureCluster.start(1, 1)
  for (const topic of ['own', 'foreign']) await cluster.topic(topic)
  await cluster.dmq(['produce', 'own', '--value', 'hello'], cluster.admin)
  await cluster.change('PATCH', '/quotas', { user: 'app', limits: { producer_byte_rate: 5 } })
  const app = await cluster.user('app', { consume: ['own'] })
  const file = join(home, 'source.properties')
  writeFileSync(
    file,
    `security.protocol=SASL_SSL\nssl.ca.location=${cluster.certificates.caFile}\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=app\n`,
  )
  const line = `--from kafka://${cluster.brokers('SASL_SSL')} --from-config ${file} ${to}`
  const env = { DMQ_SOURCE_PASSWORD: app.password }
  assert.match(
    await refusedCopy(line, { DMQ_SOURCE_PASSWORD: 'a-secret' }),
    /^dmq: the login of app at \S+ has failed: the user or the password is wrong$/,
  )
  assert.match(await refusedCopy(line, env), /own: the source's user lacks the right DESCRIBE_CONFIGS/)
  await cluster.change('PATCH', '/security/users/app', { addRoles: ['viewer'] })
  await cluster.dmq(['produce', 'foreign', '--value', 'hello'], cluster.admin)
  assert.match(await refusedCopy(line, env), /^dmq: foreign-0: the source's user lacks the right READ on it$/)
  const settings = readFileSync(join(home, 'secure', 'settings.sh'), 'utf8')
  assert.match(
    settings,
    /^dmq acl add User:app --topic own --operation read$[\s\S]*^dmq quota set producer_byte_rate=5 --user app$/m,
  )

  const pem = await cluster.certificates.addClient('app', 1)
  const ways = {
    SASL_SSL: 'sasl.mechanism=PLAIN\nsasl.username=app',
    SSL: `ssl.certificate.location=${pem}/tls.crt\nssl.key.location=${pem}/tls.key`,
  }
  for (const [protocol, more] of Object.entries(ways)) {
    writeFileSync(
      file,
      `security.protocol=${protocol}\nssl.ca.location=${cluster.certificates.caFile}\n${more}`,
    )
    const other = `--from kafka://${cluster.brokers(protocol as 'SSL')} --from-config ${file} --topic own --to ${join(home, protocol)}`
    assert.match(await copy(other, env), /copied 1 record/)
  }

  const admin = {
    DMQ_USER: 'admin',
    DMQ_PASSWORD: cluster.admin.password,
    DMQ_CA_FILE: cluster.certificates.caFile,
  }
  const restore = `--from ${join(home, 'secure')} --to ${cluster.nodes.metadata[0]!.url} --topic own --rename own=back --finish`
  assert.match(
    await refusedCopy(restore, { ...admin, DMQ_USER: 'app', DMQ_PASSWORD: app.password }),
    /lacks the right CREATE/,
  )
  await copy(restore, admin)
  assert.equal((await cluster.dmq(['consume', 'back', '--values'], cluster.admin)).out, 'hello\n')
})
