import assert from 'node:assert/strict'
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
import { batch } from '../../referee/cases/requests.ts'
import { covers } from '../../src/protocol/kafka/copied-batches.ts'
import { PIECES, piecesBytes } from '../../src/protocol/rest/copy-schemas.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { ask, dmq, freePorts, until } from '../cluster/processes.ts'
import { SecureCluster } from '../security/secure-cluster.ts'
import { clientOf, consumed, copy, refusedCopy, startCopy } from './copying.ts'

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
    /would delete records at once.*--accept-retention/,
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

  assert.match(await refusedCopy(restore), /has a topic \w+ that is no copy/)
  await copy(`${restore} --topic orders --rename orders=then --until ${new Date(time).toISOString()}`)
  assert.deepEqual(
    [await contentOf(target, 'then'), (await contentOf(target, 'orders')).length],
    [['0:a', '1:b'], 5],
  )
  assert.match(await dmq([target.restUrl], 'group', 'describe', 'billing'), /then\W+0\s+2\s+2\s+0/)

  await using inTest = await startCluster({ from: folder })
  await inTest.produce('orders', ...values('own'))
  assert.equal((await contentOf(inTest, 'orders')).at(-1), '4:own')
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
  for (const topic of ['later', 'orders']) await source.produce(topic, { value: 'new', partition: 1 })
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

test('no topic is opened while a group has members at either end; one at the target is left alone', async () => {
  await using source = await startCluster({ topics: { orders: 1 } })
  await using target = await startCluster()
  await source.produce('orders', ...values('a', 'b'))
  await setGroup(source, 'billing', 'orders', 1)
  const line = `${from(source)} --to ${target.restUrl}`
  assert.match(await copy(`${line} --dry-run`), /orders\s+1\s+2\s+orders, new[\s\S]*groups: billing/)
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
    /^dmq acl add User:app --topic own --operation read$[\s\S]*^dmq quota set --user=app producer_byte_rate=5$/m,
  )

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
