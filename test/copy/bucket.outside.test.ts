import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { startBucketServer } from '../harness/bucket-server.ts'
import { copy, refusedCopy, startCopy } from '../harness/copying.ts'
import { SEAWEEDFS, unlessInstalled } from '../harness/installed.ts'
import { consumed } from '../harness/kafka/kafkajs.ts'
import type { User } from '../harness/kafka/sasl-client.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

const PLACE = 's3://backups/prod'

const restOf = ({ nodes }: SecureCluster) => `https://localhost:${nodes.metadata[0]!.entry.port}`
const loginAt = ({ certificates, admin }: SecureCluster, { username, password }: User = admin) => ({
  DMQ_USER: username,
  DMQ_PASSWORD: password,
  DMQ_CA_FILE: certificates.caFile,
})

function clientOf(cluster: SecureCluster, { username, password }: User): Kafka {
  return new Kafka({
    brokers: cluster.brokers('SASL_SSL'),
    ssl: { ca: cluster.ca },
    sasl: { mechanism: 'scram-sha-256', username, password },
    logLevel: logLevel.NOTHING,
    retry: { retries: 1_000, initialRetryTime: 50, maxRetryTime: 300 },
  })
}

function fromOf(cluster: SecureCluster): string {
  const properties = join(cluster.nodes.home, 'client.properties')
  writeFileSync(
    properties,
    `security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=${cluster.admin.password}\nssl.ca.location=${cluster.certificates.caFile}\n`,
  )
  return `--from kafka://${cluster.brokers('SASL_SSL')[0]} --from-config ${properties}`
}

describe('dmq copy with a bucket', unlessInstalled(SEAWEEDFS), () => {
  let server: Awaited<ReturnType<typeof startBucketServer>>
  before(async () => {
    server = await startBucketServer()
  })
  after(() => server[Symbol.asyncDispose]())

  test('a secure cluster under load is backed up three times, once killed, and lost; its application goes on in the restored one', async () => {
    await using source = await SecureCluster.start(1, 1)
    await source.topic('orders', 3)
    const shop = await source.user('shop', { produce: ['orders'], consume: ['orders'] })
    const rotated = {
      ...shop,
      password: (await source.change('PATCH', '/security/users/shop', { secret: true, rotation: 'begin' }))
        .secret,
    }
    const [left, viewer] = [await source.user('left'), await source.user('viewer', {}, { roles: ['viewer'] })]
    await source.change('PATCH', '/security/revocations', { add: [{ type: 'disabledUser', id: 'left' }] })
    await source.change('POST', '/queues', { name: 'mails', partitions: 1, attempts: 7 })
    const from = fromOf(source)
    const backUp = `${from} --to ${PLACE} --users-from ${restOf(source)}`

    const producer = clientOf(source, shop).producer()
    await producer.connect()
    let [written, isWriting] = [0, true]
    const load = (async () => {
      for (; isWriting; written += 3) {
        const messages = [0, 1, 2].map(partition => ({
          partition,
          value: `${written + partition}`.padEnd(500),
        }))
        await producer.send({ topic: 'orders', messages })
      }
      await producer.disconnect()
    })()
    await until('records are written', async () => written >= 30)
    assert.match(
      await refusedCopy(backUp, loginAt(source, viewer)),
      /viewer lacks the right ALTER on the cluster/,
    )
    assert.match(await copy(backUp, loginAt(source)), /saved 4 users and \d+ ACLs/)

    const bucket = server.at('prod')
    const killed = startCopy(`${backUp} --bytes-per-second 1000`, loginAt(source))
    await until('the second run has the lock', () => bucket.get('lock'))
    killed.child.kill('SIGKILL')
    await killed.ended
    assert.match(await copy(`--from ${PLACE} --verify`), /the backup is whole/)

    isWriting = false
    await load
    const admin = clientOf(source, shop).admin()
    await admin.setOffsets({
      groupId: 'shop',
      topic: 'orders',
      partitions: [0, 1, 2].map(partition => ({ partition, offset: '5' })),
    })
    await admin.disconnect()
    assert.match(await copy(backUp, loginAt(source)), /is held by process/)
    assert.equal(await bucket.get('lock'), null)
    const folder = join(source.nodes.home, 'folder')
    assert.match(await refusedCopy(`${from} --to ${folder}`), /lacks the users and ACLs of its source/)
    await copy(`${from} --to ${folder} --without-users`)
    const name = 'orders-0/00000000000000000000.log'
    const { content } = (await bucket.get(name))!
    assert.ok(
      content.equals(readFileSync(join(folder, name)).subarray(0, content.length)),
      'an object has the bytes of a file',
    )
    bucket.close()
    for (const node of source.nodes.all) await node.end('SIGKILL')

    await using target = await SecureCluster.start(1, 1)
    assert.match(
      await refusedCopy(`--from ${folder} --to ${restOf(target)} --with-users`, loginAt(target)),
      /has no users/,
    )
    assert.match(
      await refusedCopy(`${fromOf(target)} --to ${PLACE} --users-from ${restOf(target)}`, loginAt(target)),
      /users.json has the users of cluster \S+, and --users-from names cluster/,
    )
    const said = await copy(`--from ${PLACE} --to ${restOf(target)} --with-users --finish`, loginAt(target))
    assert.match(said, /restored 3 users.*\n.*The topics are open[\s\S]*keep their secrets and roles: admin/)
    await target.known()
    const { own } = await target.change('GET', '/configs')
    assert.equal(own.find(({ name }: any) => name === 'mails').config['share.delivery.count.limit'], '7')
    const read = await consumed(clientOf(target, shop), 'orders', written - 15, 'shop')
    assert.deepEqual(
      read.map(({ value }) => Number(value)).sort((a, b) => a - b),
      Array.from({ length: written - 15 }, (_, i) => i + 15),
    )
    const callers = [rotated, viewer, left].map(async user => {
      const { status, body } = await target.ask(
        target.nodes.metadata[0]!,
        'GET',
        `${METADATA}/security/login`,
        undefined,
        { user },
      )
      return body.roles ?? status
    })
    assert.deepEqual(await Promise.all(callers), [[], ['viewer'], 401])
  })

  test('a wrong bucket, key or endpoint is named, with what to do', async () => {
    const verify = (place: string, env = {}) => refusedCopy(`--from ${place} --verify`, env)
    assert.match(await verify('s3://no-such-bucket/prod'), /NoSuchBucket.*Create the bucket first/)
    assert.match(await verify('s3://backups/nothing'), /s3:\/\/backups\/nothing is not a backup/)
    assert.match(
      await verify(PLACE, { AWS_SECRET_ACCESS_KEY: 'wrong' }),
      /SignatureDoesNotMatch.*AWS_SECRET_ACCESS_KEY/,
    )
    assert.match(
      await verify(PLACE, { AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '' }),
      /Set AWS_ACCESS_KEY_ID/,
    )
    assert.match(
      await verify(`${PLACE} --s3-endpoint http://127.0.0.1:1 --timeout 1`),
      /cannot read s3:\/\/backups\/prod\/copy.json: .*ECONNREFUSED/,
    )
    assert.match(
      await refusedCopy('--from kafka://127.0.0.1:1 --to s3://backups'),
      /has \w+, and no copy.json/,
    )
  })
})
