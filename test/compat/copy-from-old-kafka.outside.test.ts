import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import kafkajs, { type Admin, type Kafka, type Producer } from 'kafkajs'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { startOldKafka } from '../harness/apache-kafka/old-kafka.ts'
import { copy, refusedCopy } from '../harness/copying.ts'
import { OLD_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { clientOf, consumed } from '../harness/kafka/kafkajs.ts'
import { freePorts } from '../harness/ports.ts'
import type { ForeignServer } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

// A cluster that was upgraded and has kept its old protocol gives its topics no ids.
for (const protocol of ['2.8', '2.4'])
  describe(
    `dmq copy from Kafka 2.8 with ZooKeeper, at protocol ${protocol}`,
    unlessInstalled(OLD_KAFKA),
    () => {
      let home: string
      let members: ForeignServer[] = []
      let cluster: Cluster
      let [theirs, ours]: Kafka[] = []
      let admin: Admin
      let producer: Producer
      let [from, line]: string[] = []

      before(async () => {
        home = mkdtempSync(join(tmpdir(), 'dmq-copy-'))
        const [port] = await freePorts(1)
        const { broker, zooKeeper } = await startOldKafka(
          home,
          [
            `inter.broker.protocol.version=${protocol}`,
            'auto.create.topics.enable=false',
            'group.initial.rebalance.delay.ms=0',
            'authorizer.class.name=kafka.security.authorizer.AclAuthorizer',
            'super.users=User:ANONYMOUS;User:mover',
            'sasl.enabled.mechanisms=PLAIN',
            'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_mover="secret";',
          ],
          [`SASL_PLAINTEXT://127.0.0.1:${port}`],
        )
        members = [broker, zooKeeper]
        cluster = await startCluster()
        ;[theirs, ours] = [clientOf([`127.0.0.1:${broker.port}`]), clientOf(cluster.brokers)]
        ;[admin, producer] = [theirs.admin(), theirs.producer()]
        await Promise.all([admin.connect(), producer.connect()])
        const login = join(home, 'client.properties')
        writeFileSync(
          login,
          'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=mover\nsasl.password=secret',
        )
        from = `--from kafka://127.0.0.1:${port} --from-config ${login}`
        line = `${from} --to ${cluster.restUrl}`
      })
      after(async () => {
        await Promise.all([admin?.disconnect(), producer?.disconnect()])
        await Promise.all([...members.map(member => member.end('SIGKILL')), cluster?.stop()])
        rmSync(home, { recursive: true })
      })

      async function create(topic: string, config: Record<string, string> = {}): Promise<void> {
        const configEntries = Object.entries(config).map(([name, value]) => ({ name, value }))
        const topics = [{ topic, numPartitions: 1, replicationFactor: 1, configEntries }]
        await until('it is created', () =>
          admin.createTopics({ topics, waitForLeaders: false, timeout: 20_000 }).catch(() => null),
        )
        await until('it is served', () => admin.fetchTopicOffsets(topic).catch(() => null))
      }
      const send = (topic: string, values: string[], sender: Pick<Producer, 'send'> = producer) =>
        sender.send({ topic, messages: values.map(value => ({ value })) })
      const valuesIn = async (topic: string) => (await cluster.records(topic)).map(({ value }) => `${value}`)

      test('committed records arrive in two runs at the same offsets, and the group goes on', async () => {
        await create('orders')
        await send('orders', ['a', 'b'])
        await copy(`${line} --topic orders`)
        const transactional = theirs!.producer({ transactionalId: 'one' })
        await transactional.connect()
        for (const end of ['abort', 'commit'] as const) {
          const transaction = await transactional.transaction()
          await send('orders', [end], transaction)
          await transaction[end]()
        }
        await transactional.disconnect()
        const expected = await consumed(theirs!, 'orders', 3)
        await admin.setOffsets({
          groupId: 'billing',
          topic: 'orders',
          partitions: [{ partition: 0, offset: '1' }],
        })

        await copy(`${line} --topic orders --finish`)
        assert.deepEqual(
          expected.map(({ offset, value }) => `${offset}:${value}`),
          ['0:a', '1:b', '4:commit'],
        )
        assert.deepEqual(await consumed(ours!, 'orders', 3), expected)
        assert.deepEqual(await consumed(ours!, 'orders', 2, 'billing'), expected.slice(1))
      })

      test('a backup has the ACLs', async () => {
        await create('saved')
        const rule = {
          resourceType: kafkajs.AclResourceTypes.TOPIC,
          resourceName: 'saved',
          resourcePatternType: kafkajs.ResourcePatternTypes.LITERAL,
          principal: 'User:billing',
          host: '*',
          operation: kafkajs.AclOperationTypes.READ,
          permissionType: kafkajs.AclPermissionTypes.ALLOW,
        }
        await admin.createAcls({ acl: [rule] })
        await copy(`${from} --to ${join(home, 'backup')} --topic saved`)
        assert.match(
          readFileSync(join(home, 'backup', 'settings.sh'), 'utf8'),
          /dmq acl add .*billing.*saved/,
        )
      })

      for (const format of ['0.9.0', '0.10.2'])
        test(`records in the format of Kafka ${format} stop their partition, and no other`, async () => {
          const [old, other] = [`old-${format}`, `beside-${format}`]
          await create(old, { 'message.format.version': format })
          await create(other)
          for (const topic of [old, other]) await send(topic, ['a'])
          assert.match(
            await refusedCopy(`${line} --topic ${old},${other}`),
            /offset 0 has a format from before Kafka 0.11/,
          )
          assert.deepEqual([await valuesIn(old), await valuesIn(other)], [[], ['a']])
        })

      test('a topic that is created again is not added to the copy of the first', async () => {
        await create('twice')
        await send('twice', ['first'])
        await copy(`${line} --topic twice`)
        await admin.deleteTopics({ topics: ['twice'], timeout: 120_000 })
        await create('twice')
        await send('twice', ['second', 'third'])
        assert.match(
          await refusedCopy(`${line} --topic twice`),
          protocol === '2.8' ? /is the copy of another topic/ : /has lost or replaced records/,
        )
        assert.deepEqual(await valuesIn('twice'), ['first'])
      })
    },
  )
