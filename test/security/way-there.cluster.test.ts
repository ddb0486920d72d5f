import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect } from 'node:tls'
import { Kafka, logLevel } from 'kafkajs'
import * as apis from '../harness/kafka/apis.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch } from '../harness/kafka/requests.ts'
import type { User } from '../harness/kafka/sasl-client.ts'
import { answers } from '../harness/node-process.ts'
import { METADATA, pemIn, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

/** Writes numbers with acks=all, on a new connection after every tenth. It repeats nothing: any error fails the test. */
async function strictWriter(cluster: SecureCluster, user: User, topic: string) {
  const leader = (await cluster.change('GET', `/topics/${topic}`)).partitions[0].leader - 101
  const written: string[] = []
  let isOver = false
  const writing = (async () => {
    while (!isOver) {
      const client = await cluster.connect(user, leader)
      for (let i = 0; i < 10; i++) {
        const value = `${written.length}`
        const records = batch([{ key: null, value: Buffer.from(value), timestamp: Date.now() }])
        const request = {
          transactionalId: null,
          acks: -1,
          timeoutMs: 60_000,
          topics: [{ name: topic, partitions: [{ index: 0, records }] }],
        }
        assert.equal(
          (await client.ask(apis.produce, 9, request as never)).topics[0]!.partitions[0]!.errorCode,
          0,
        )
        written.push(value)
      }
      client.close()
    }
  })()
  return {
    more() {
      const least = written.length + 20
      return Promise.race([writing, until('more are written', async () => written.length >= least)])
    },
    async stop() {
      isOver = true
      await writing
      return written
    },
  }
}

async function valuesIn(cluster: SecureCluster, topic: string): Promise<string[]> {
  const { code, out, err } = await cluster.dmq(['consume', topic, '--values'], cluster.admin)
  assert.equal(code, 0, err)
  return out.trimEnd().split('\n')
}

test('an open cluster becomes secure under load, names who would be cut off, and takes each step back', async () => {
  await using cluster = await SecureCluster.prepare(3, 3)
  const { nodes } = cluster
  for (const node of nodes.all) node.ownArgs = cluster.argsOf(node, ['PLAINTEXT'], false)
  await nodes.startAll()
  await nodes.dmq('topic', 'create', 'old', '--partitions', '1', '--replication-factor', '3')
  const retry = { retries: 1_000, initialRetryTime: 50, maxRetryTime: 300 }
  const old = new NumberWriter(
    new Kafka({ brokers: cluster.brokers('PLAINTEXT'), logLevel: logLevel.NOTHING, retry }),
    { topic: 'old', partition: 0, pauseMs: 5 },
  )
  await old.start()

  for (const node of nodes.all) {
    await node.end('SIGTERM')
    node.ownArgs = cluster.argsOf(node, ['PLAINTEXT', 'SASL_SSL'])
    node.start()
    await answers(node, node.kind === 'storage' ? '/health/in-sync' : '/health/ready')
    await old.more(10)
  }

  const run = async (line: string) => {
    const { code, out, err } = await cluster.dmq(line.split(' '), cluster.admin)
    assert.equal(code, 0, err)
    await cluster.known()
    return out
  }
  cluster.admin = {
    mechanism: 'SCRAM-SHA-512',
    username: 'admin',
    password: JSON.parse(await run('user create admin --role admin --json')).secret,
  }
  await run('security set rights logged')
  await cluster.topic('new')
  const writer = await strictWriter(cluster, await cluster.user('app'), 'new')
  await Promise.all([writer.more(), old.more(10)])

  const refusal = async (step: string) =>
    (await cluster.dmq(['security', 'set', ...step.split(' ')], cluster.admin)).err
  assert.match(
    await refusal('rights enforced'),
    /would cut off: .*User:app \(no right to WRITE on topic new\)/,
  )
  assert.match(
    await refusal('login required'),
    /would cut off: .*User:ANONYMOUS from \S+ at PLAINTEXT \(no login\)/,
  )
  assert.match(await refusal('tls required'), /would cut off: .*at PLAINTEXT \(no TLS\)/)
  const suggested = (await run('acl suggest')).match(/(?<=^dmq )acl add .*/gm)!
  assert.ok(suggested.includes('acl add User:app --topic new --operation write'), `${suggested}`)
  for (const line of suggested) await run(line)
  await run('security set rights enforced')
  await Promise.all([writer.more(), old.more(10)])
  await old.stop()

  const isPlainServed = async () =>
    (await RawClient.connect(cluster.port('PLAINTEXT'))).ask(apis.metadata, 12, { topics: [] } as never).then(
      () => true,
      () => false,
    )
  const steps = [
    ['login required --force', false],
    ['tls required --force', false],
    ['login offered', false],
    ['tls offered', true],
    ['rights off', true],
    ['rights enforced --force', true],
    ['tls required --force', false],
    ['login required --force', false],
  ] as const
  for (const [step, isServed] of steps) {
    await run(`security set ${step}`)
    await writer.more()
    assert.equal(await isPlainServed(), isServed, step)
  }
  assert.deepEqual(await writer.stop(), await valuesIn(cluster, 'new'))
  assert.deepEqual(await valuesIn(cluster, 'old'), old.acknowledged.map(String))
})

test('the CA is changed under load without a failed request, and then neither an old certificate nor its ticket is good', async () => {
  await using cluster = await SecureCluster.start(3, 3)
  const { certificates, nodes } = cluster
  await cluster.topic('load')
  const writer = await strictWriter(cluster, await cluster.user('app', { produce: ['load'] }), 'load')
  const old = pemIn(await certificates.addClient('admin', 1))
  const withOld = async (session?: Buffer) => {
    const socket = connect(nodes.storage[0]!.entry.port, 'localhost', {
      ca: cluster.ca,
      ...old,
      ...(session && { session }),
    })
    const heard = { text: '', session: undefined as Buffer | undefined }
    socket.on('session', ticket => (heard.session = ticket)).on('data', chunk => (heard.text += chunk))
    socket.write('GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n')
    await once(socket, 'close').catch(() => {})
    return heard
  }
  const before = await withOld()
  assert.match(before.text, /^HTTP\/1.1 200/)

  const inForce = async (holds: (certificate: any) => boolean) => {
    await until('all nodes have read the files', async () => {
      const { body } = await cluster.ask(nodes.metadata[0]!, 'GET', `${METADATA}/security`)
      return body.nodes.every(({ certificate }: any) => holds(certificate))
    })
    await writer.more()
  }
  const oldIssuer = certificates.list()[0]!.issuer
  await certificates.beginCaChange()
  await inForce(({ trusted }) => trusted.length === 2)
  assert.throws(() => certificates.dropOldCa(), /would not be trusted any more/)
  await certificates.renew(365, true)
  await inForce(({ issuer }) => issuer !== oldIssuer)
  // One after the other, as files reach machines.
  for (const node of nodes.all.toReversed()) {
    const reloads = node.logged('certificate.reloaded').length
    writeFileSync(
      join(cluster.tlsDirOf(node), 'ca.crt'),
      cluster.ca.slice(cluster.ca.lastIndexOf('-----BEGIN')),
    )
    await until('it has read the file', async () => node.logged('certificate.reloaded').length > reloads)
    await writer.more()
  }
  certificates.dropOldCa()
  await inForce(({ trusted }) => trusted.length === 1)

  assert.deepEqual([(await withOld()).text, (await withOld(before.session)).text], ['', ''])
  const written = await writer.stop()
  // Streams between nodes are made anew with the new certificates alone.
  for (const node of nodes.all) {
    await node.end('SIGKILL')
    node.start()
    await answers(node, node.kind === 'storage' ? '/health/in-sync' : '/health/ready')
  }
  assert.deepEqual(await valuesIn(cluster, 'load'), written)
})
