import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { type Admin, CompressionTypes, type ITopicConfig, type Kafka } from 'kafkajs'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { covers } from '../../src/shared/protocol/kafka/copied-batches.ts'
import { runKafka, startKafka } from '../harness/apache-kafka/kafka.ts'
import { Chance } from '../harness/chance.ts'
import type { Cluster } from '../harness/cluster.ts'
import { batchOfValues, copy, refusedCopy, startCopy, topicOfBatches } from '../harness/copying.ts'
import { CLIENTS, CODECS, CONFLUENT, ForeignClient } from '../harness/foreign-client.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import {
  describeConfigs,
  findCoordinator,
  GROUP,
  incrementalAlterConfigs,
  OPERATION,
  RESOURCE,
} from '../harness/kafka/apis.ts'
import { clientOf, consumed } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { ShareConsumer, type SharedRecord, sharedRecords } from '../harness/kafka/share-consumer.ts'
import { kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { ForeignServer } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'
import { range, writeNumbers } from '../kafka/group-member.ts'
import { Member as GroupMember } from './member.ts'

describe('dmq copy and Apache Kafka', unlessInstalled(APACHE_KAFKA), () => {
  const home = mkdtempSync(join(tmpdir(), 'dmq-copy-'))
  let members: ForeignServer[]
  let cluster: Cluster
  let [theirBrokers, ourBrokers]: string[][] = []
  let [theirs, ours]: Kafka[] = []
  let line: string

  before(async () => {
    members = await startKafka(join(home, 'kafka'), 3, () => [
      'log.retention.ms=-1',
      'log.cleaner.backoff.ms=100',
      'group.initial.rebalance.delay.ms=0',
      'offsets.topic.num.partitions=3',
      'share.coordinator.state.topic.num.partitions=1',
      'transaction.state.log.num.partitions=3',
    ])
    cluster = await startKafkaCluster(3)
    theirBrokers = members.map(({ port }) => `127.0.0.1:${port}`)
    ourBrokers = await Promise.all(
      cluster.storage.map(async node => `localhost:${await kafkaPort(cluster, node)}`),
    )
    ;[theirs, ours] = [clientOf(theirBrokers), clientOf(ourBrokers)]
    line = `--from kafka://${theirBrokers} --to ${cluster.metadata[0]!.url}`
  })
  after(async () => {
    await Promise.all([
      ...(members ?? []).map(member => member.end('SIGKILL')),
      cluster?.[Symbol.asyncDispose](),
    ])
    rmSync(home, { recursive: true })
  })

  async function asAdmin<T>(kafka: Kafka, work: (admin: Admin) => Promise<T>): Promise<T> {
    const admin = kafka.admin()
    await admin.connect()
    return work(admin).finally(() => admin.disconnect())
  }
  // kafkajs answers false if the topic exists, as it does after an attempt that timed out.
  const created = (admin: Admin, topic: ITopicConfig) =>
    until('it is created', () =>
      admin.createTopics({ topics: [topic], waitForLeaders: false }).then(
        () => true,
        () => false,
      ),
    )
  const create = (topic: string, numPartitions: number, config: Record<string, string> = {}) =>
    asAdmin(theirs!, async admin => {
      const configEntries = Object.entries(config).map(([name, value]) => ({ name, value }))
      await created(admin, { topic, numPartitions, replicationFactor: 3, configEntries })
      await until('it is served', () => admin.fetchTopicOffsets(topic).catch(() => null))
    })
  const isrsAreFull = (kafka: Kafka, topic: string) =>
    asAdmin(kafka, admin =>
      until('the ISRs are full', () =>
        admin.fetchTopicMetadata({ topics: [topic] }).then(
          ({ topics }) => topics[0]!.partitions.every(({ isr }) => isr.length === 3),
          () => false,
        ),
      ),
    )

  test('transactions, holes, a deleted start and a batch of 20 MB arrive at the same offsets, and every client reads them', async t => {
    await create('mixed', 1, {
      'cleanup.policy': 'compact,delete',
      'segment.ms': '1',
      'min.cleanable.dirty.ratio': '0',
      'message.timestamp.type': 'LogAppendTime',
    })
    await create('large', 1, { 'max.message.bytes': '30000000' })
    const [plain, one, other] = [
      theirs!.producer(),
      ...['one', 'other'].map(transactionalId => theirs!.producer({ transactionalId })),
    ] as const
    await Promise.all([plain, one!, other!].map(producer => producer.connect()))
    const send = (sender: Pick<typeof plain, 'send'>, ...keys: string[]) =>
      sender.send({
        topic: 'mixed',
        compression: CompressionTypes.GZIP,
        messages: keys.map(key => ({ key, value: key, headers: { h: key } })),
      })
    await send(plain, 'cut', 'a', 'twice')
    const [committed, aborted] = [await one!.transaction(), await other!.transaction()]
    for (const [sender, key] of [
      [committed, 'b'],
      [aborted, 'no'],
      [committed, 'c'],
      [plain, 'twice'],
    ] as const)
      await send(sender, key)
    await Promise.all([aborted.abort(), committed.commit()])
    await until('it is compacted', async () => {
      await send(plain, 'last')
      return (await consumed(theirs!, 'mixed', 6)).filter(({ key }) => key === 'twice').length === 1
    })
    await asAdmin(theirs!, async admin => {
      await admin.fetchTopicOffsets('mixed')
      await admin.deleteTopicRecords({ topic: 'mixed', partitions: [{ partition: 0, offset: '1' }] })
    })
    await plain.send({
      topic: 'large',
      messages: [
        { key: null, value: randomBytes(10_000_000).toString('hex') },
        { key: 'k', value: null },
      ],
    })
    await Promise.all([plain, one!, other!].map(producer => producer.disconnect()))

    assert.match(await copy(`${line} --topic mixed,large --dry-run`), /mixed: it has LogAppendTime/)
    await copy(`${line} --topic mixed,large --finish`)
    assert.deepEqual(await consumed(ours!, 'large', 2), await consumed(theirs!, 'large', 2))
    const [ourRecords, theirRecords] = [
      await consumed(ours!, 'mixed', 5),
      await consumed(theirs!, 'mixed', 5),
    ]
    assert.deepEqual(ourRecords.slice(0, 4), theirRecords.slice(0, 4))
    const offsetsAt = (kafka: Kafka) => asAdmin(kafka, admin => admin.fetchTopicOffsets('mixed'))
    assert.deepEqual(await offsetsAt(ours!), await offsetsAt(theirs!))
    assert.equal((await cluster.read('/topics/mixed')).body.config['retention.ms'], '-1')
    for (const spec of CLIENTS)
      await t.test(spec.name, unlessInstalled(spec), async () => {
        const client = new ForeignClient(spec, ourBrokers!.join())
        const read = await client
          .call('read', { topic: 'mixed', count: 5, offset: 1 })
          .finally(() => client.kill())
        assert.deepEqual(read.slice(0, 5), ['a', 'b', 'c', 'twice', 'last'])
      })
    await isrsAreFull(ours!, 'mixed')
    assert.deepEqual(
      cluster.storage.flatMap(node => node.logged('records.damaged')),
      [],
    )
  })

  test('no client stands still before 10,000 empty batches, or a hole of more than 2^31 offsets', async t => {
    const empty = Array.from({ length: 10_000 }, () => covers(0, 1)).flat()
    const batches = [
      batchOfValues('a'),
      ...empty,
      batchOfValues('b'),
      ...covers(0, 2 ** 32),
      batchOfValues('c'),
    ]
    await topicOfBatches(cluster.metadata[0]!.url, 'holes', batches)
    await copy(
      `--from kafka://${ourBrokers} --to ${cluster.metadata[0]!.url} --topic holes --rename holes=copied -r 3 --finish`,
    )
    assert.deepEqual(
      (await consumed(ours!, 'copied', 3)).map(({ offset }) => offset),
      [0, 10_001, 10_002 + 2 ** 32],
    )
    for (const spec of CLIENTS)
      await t.test(spec.name, unlessInstalled(spec), async () => {
        const client = new ForeignClient(spec, ourBrokers!.join())
        const read = () =>
          Promise.all(['holes', 'copied'].map(topic => client.call('read', { topic, count: 3 })))
        assert.deepEqual(await read().finally(() => client.kill()), Array(2).fill(['a', 'b', 'c']))
      })
  })

  test('a group that has committed leader epoch 50 reads on at the target', async t => {
    await create('epochs', 1)
    await writeNumbers(theirs!, 'epochs', 0, 5)
    const readers = CLIENTS.filter(({ name }) => /Java|^confluent/.test(name))
    assert.equal(readers.length, 2)
    const clients = await Promise.all(members.map(({ port }) => RawClient.connect(port)))
    const topics = [
      {
        name: 'epochs',
        partitions: [
          { partitionIndex: 0, committedOffset: 3, committedLeaderEpoch: 50, committedMetadata: '' },
        ],
      },
    ]
    for (const { name: groupId } of readers) {
      await asAdmin(theirs!, admin => admin.fetchOffsets({ groupId }))
      const request: any = {
        groupId,
        generationId: -1,
        memberId: '',
        groupInstanceId: null,
        retentionTimeMs: -1,
        topics,
      }
      await until('its coordinator takes it', async () => {
        const answers = await Promise.all(clients.map(client => client.ask(offsetCommit, 7, request)))
        return answers.some(answer => answer.topics[0]!.partitions[0]!.errorCode === 0)
      })
    }
    for (const client of clients) client.close()
    await copy(`${line} --topic epochs --finish`)
    await writeNumbers(ours!, 'epochs', 5, 1)
    for (const spec of readers)
      await t.test(spec.name, unlessInstalled(spec), async () => {
        const member = new GroupMember(spec, ourBrokers!.join(), 'epochs', { 'group.id': spec.name })
        await until('it has read to the end', async () => member.fault ?? member.read.includes(5)).finally(
          () => member.end('SIGKILL'),
        )
        assert.deepEqual(member.read, [3, 4, 5])
      })
  })

  test('a share group arrives with its configs and its start offset, and what comes again is counted', async t => {
    await create('jobs', 1)
    await writeNumbers(theirs!, 'jobs', 0, 6)
    const clients = await Promise.all(members.map(({ port }) => RawClient.connect(port)))
    t.after(() => {
      for (const client of clients) client.close()
    })
    const atAny = (what: string, isDone: (client: RawClient) => Promise<boolean>) =>
      until(what, async () => {
        for (const client of clients) if (await isDone(client)) return client
        return null
      })
    const config = {
      'share.auto.offset.reset': 'earliest',
      'share.delivery.count.limit': '7',
      'share.record.lock.duration.ms': '60000',
    }
    const configs = Object.entries(config).map(([name, value]) => ({
      name,
      value,
      configOperation: OPERATION.set,
    }))
    const resource = { resourceType: RESOURCE.group, resourceName: 'mailers' }
    await clients[0]!.ask(incrementalAlterConfigs, 1, { resources: [{ ...resource, configs }] })
    for (const client of clients)
      await until('the broker knows the configs', async () =>
        JSON.stringify(
          await client.ask(describeConfigs, 4, { resources: [{ ...resource, configurationKeys: null }] }),
        ).includes('earliest'),
      )

    const consumer = new ShareConsumer('mailers')
    const coordinator = await atAny('the member has its partition', async client => {
      await client.ask(findCoordinator, 3, { key: 'mailers', keyType: GROUP })
      await consumer.heartbeat(client, ['jobs'])
      return consumer.assigned.length > 0
    })
    const taken: SharedRecord[] = []
    const leader = await atAny(
      'all are acquired',
      async client => taken.push(...(await sharedRecords(await consumer.fetch(client)))) === 6,
    )
    const done = taken.filter(({ offset }) => offset !== 2 && offset !== 5)
    await consumer.acknowledge(
      leader,
      done.map(one => ({ ...one, type: 'accept' })),
    )
    await consumer.leave(coordinator)

    // Kafka may tell a start offset that trails.
    const output = await copy(`${line} --topic jobs --finish`)
    const again = Number(/group mailers: up to (\d) finished records/.exec(output)?.[1])
    const { available } = await until('the group is described', async () => {
      const [partition] = (await cluster.read('/consumer-groups/mailers')).body.share.partitions
      return partition.end !== null && partition
    })
    assert.ok(again >= 2 && again <= 4, output)
    assert.equal(available, 2 + again)
    assert.deepEqual(
      (await cluster.read('/configs')).body.own.find(({ name }: any) => name === 'mailers').config,
      config,
    )
  })

  test('an unclean election at the source stops the partition, whether the command runs or not', async () => {
    const configEntries = [
      { name: 'unclean.leader.election.enable', value: 'true' },
      { name: 'min.insync.replicas', value: '1' },
    ]
    const topic = { topic: 'unclean', replicaAssignment: [{ partition: 0, replicas: [1, 2] }], configEntries }
    await asAdmin(theirs!, admin => created(admin, topic))
    const isLedBy = (leader: number, inSync: number) =>
      asAdmin(clientOf([theirBrokers![2]!]), admin =>
        until(`${leader} leads`, async () => {
          const found = await admin.fetchTopicMetadata({ topics: ['unclean'] }).catch(() => null)
          return found?.topics[0]?.partitions.every(one => one.leader === leader && one.isr.length === inSync)
        }),
      )
    await isLedBy(1, 2)
    await writeNumbers(theirs!, 'unclean', 0, 5)
    await members[1]!.end('SIGTERM')
    await isLedBy(1, 1)
    await writeNumbers(theirs!, 'unclean', 5, 5)

    const stopped = `${line} --topic unclean --rename unclean=stopped`
    await copy(stopped)
    const following = startCopy(`${line} --topic unclean --follow --json`)
    let told = ''
    following.child.stderr!.on('data', text => (told += text))
    await until(
      'all is copied',
      async () =>
        (await cluster.readAt(cluster.metadata[0]!, '/topics/unclean/logs')).body.partitions[0].endOffset ===
        10,
    )

    await members[0]!.end('SIGKILL')
    members[1]!.start()
    await isLedBy(2, 1)
    await writeNumbers(theirs!, 'unclean', 100, 8)
    await until(
      () => `the command notices: ${told}`,
      async () => /unclean-0: .*lost/.test(told),
    )
    following.child.kill('SIGTERM')
    assert.equal((await following.ended).code, 1)
    assert.match(await refusedCopy(stopped), /unclean-0: .*lost/)
    for (const name of ['unclean', 'stopped'])
      assert.deepEqual(
        (await consumed(ours!, name, 10)).map(({ value }) => Number(value)),
        range(10),
      )
    members[0]!.start()
    await isrsAreFull(theirs!, 'epochs')
  })

  test('batches of every codec arrive', unlessInstalled(CONFLUENT), async t => {
    await create('codecs', 1)
    const [writer, reader] = [theirBrokers!, ourBrokers!].map(
      brokers => new ForeignClient(CONFLUENT, brokers.join()),
    ) as [ForeignClient, ForeignClient]
    t.after(() => [writer, reader].map(client => client.kill()))
    for (const codec of CODECS)
      await writer.call('write', {
        topic: 'codecs',
        values: [codec.repeat(200)],
        codec,
        acks: 'all',
        idempotent: true,
      })
    await copy(`${line} --topic codecs --finish`)
    assert.deepEqual(
      await reader.call('read', { topic: 'codecs', count: CODECS.length }),
      CODECS.map(codec => codec.repeat(200)),
    )
  })

  test('under load, two commands and leaders of both ends are killed 50 times: every record is there once, and the group goes on', async () => {
    await create('numbers', 3)
    const writer = new NumberWriter(theirs!, { topic: 'numbers', pauseMs: 2 })
    await writer.start()
    const start = () => {
      const command = startCopy(`${line} --topic numbers --follow --json`)
      const round = new Promise(resolve => command.child.stdout!.once('data', resolve))
      return {
        ...command,
        worked: Promise.race([round, command.ended.then(({ err }) => assert.fail(err))]).catch(
          error => error,
        ),
      }
    }
    const commands = [start(), start()]
    const chance = new Chance(1)
    for (let kill = 0; kill < 50; kill++) {
      await writer.more(chance.between(1, 60))
      if (kill === 25) {
        await members[0]!.end('SIGKILL')
        members[0]!.start()
      } else if (kill % 8 === 7) {
        const node = cluster.storage[kill % 3]!
        await node.end('SIGKILL')
        node.start()
      } else {
        const command = commands[kill % 2]!
        if (kill % 3 === 0) assert.ok(!((await command.worked) instanceof Error), `${await command.worked}`)
        command.child.kill('SIGKILL')
        assert.equal((await command.ended).code, null, (await command.ended).err)
        commands[kill % 2] = start()
      }
    }
    await writer.stop()
    for (const { child } of commands) child.kill('SIGKILL')
    await asAdmin(theirs!, admin =>
      admin.setOffsets({
        groupId: 'service',
        topic: 'numbers',
        partitions: [0, 1, 2].map(partition => ({ partition, offset: '5' })),
      }),
    )
    await copy(`${line} --topic numbers --finish`)
    const all = await consumed(theirs!, 'numbers', writer.acknowledged.length)
    assert.deepEqual(await consumed(ours!, 'numbers', all.length), all)
    assert.deepEqual(
      await consumed(ours!, 'numbers', all.length - 15, 'service'),
      all.filter(({ offset }) => offset >= 5),
    )
  })

  test('three brokers of Kafka go on from the files of a backup, with its groups, also after their leaders change', async () => {
    await cluster.dmq('topic', 'create', 'out', '-p', '2', '-r', '3')
    const producer = ours!.producer({ transactionalId: 'out' })
    await producer.connect()
    for (const outcome of ['commit', 'abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({
        topic: 'out',
        messages: [0, 1].map(partition => ({ partition, value: outcome })),
      })
      await transaction[outcome]()
    }
    await producer.disconnect()
    const all = await consumed(ours!, 'out', 4)
    await asAdmin(ours!, admin =>
      admin.setOffsets({
        groupId: 'leaving',
        topic: 'out',
        partitions: [0, 1].map(partition => ({ partition, offset: '1' })),
      }),
    )
    await cluster.dmq('topic', 'create', 'drained', '-p', '1', '-r', '3')
    await writeNumbers(ours!, 'drained', 0, 7)
    await cluster.dmq('topic', 'delete-records', 'drained', '-p', '0', '--before', '7')
    const folder = join(home, 'out')
    await copy(`--from kafka://${ourBrokers} --to ${folder} --topic out,drained`)

    await create('out', 2)
    await create('drained', 1)
    // A new partition has a full ISR before its followers have made their folders.
    for (const id of [1, 2, 3])
      for (const name of ['out-0', 'out-1', 'drained-0'])
        await until(`broker ${id} has ${name}`, async () =>
          existsSync(join(home, 'kafka', `${id}`, 'data', name, 'partition.metadata')),
        )
    await Promise.all(members.map(member => member.end('SIGKILL')))
    for (const id of [1, 2, 3]) {
      const data = join(home, 'kafka', `${id}`, 'data')
      for (const name of ['out-0', 'out-1', 'drained-0']) {
        for (const file of readdirSync(join(data, name)).filter(one => one !== 'partition.metadata'))
          rmSync(join(data, name, file))
        cpSync(join(folder, name), join(data, name), { recursive: true })
      }
      for (const name of ['.kafka_cleanshutdown', 'recovery-point-offset-checkpoint'])
        rmSync(join(data, name), { force: true })
    }
    for (const member of members) member.start()
    await isrsAreFull(theirs!, 'out')
    assert.deepEqual(await consumed(theirs!, 'out', 4), all)
    await isrsAreFull(theirs!, 'drained')
    assert.partialDeepStrictEqual(await asAdmin(theirs!, admin => admin.fetchTopicOffsets('drained')), [
      { low: '7', high: '7' },
    ])
    await runKafka('org.apache.kafka.tools.consumer.group.ConsumerGroupCommand', [
      ...['--bootstrap-server', theirBrokers!.join(), '--timeout', '120000', '--group', 'leaving'],
      ...['--reset-offsets', '--from-file', join(folder, 'groups.csv'), '--execute'],
    ])

    await members[1]!.end('SIGTERM')
    const later = theirs!.producer({ idempotent: true })
    await later.connect()
    for (const partition of [0, 1])
      await later.send({ topic: 'out', messages: [{ partition, value: 'new' }] })
    await later.disconnect()
    members[1]!.start()
    await isrsAreFull(theirs!, 'out')
    const read = await consumed(theirs!, 'out', 4, 'leaving')
    assert.deepEqual(
      read.map(({ offset, value }) => `${offset}:${value}`),
      ['4:commit', '6:new', '4:commit', '6:new'],
    )
  })
})
