import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { apiVersions } from '../../src/shared/protocol/kafka/apis/api-versions.ts'
import { deleteRecords } from '../../src/shared/protocol/kafka/apis/delete-records.ts'
import { fetch } from '../../src/shared/protocol/kafka/apis/fetch.ts'
import { initProducerId } from '../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { EARLIEST, LATEST, listOffsets } from '../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { metadata } from '../../src/shared/protocol/kafka/apis/metadata.ts'
import { offsetForLeaderEpoch } from '../../src/shared/protocol/kafka/apis/offset-for-leader-epoch.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import { baseOffsetOf, lastOffsetOf } from '../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import { documented } from '../api/metrics-page.ts'
import { sampleOf, scrape } from '../harness/exposition-format.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { type BatchContent, batchOf, producedBatch } from '../unit/storage-node/records/batches.ts'

describe("what Kafka's clients rely on, byte for byte", () => {
  let cluster: InnerCluster
  let port: number
  let client: RawClient

  before(async () => {
    cluster = await InnerCluster.start(2, { 'auto-create-topics': 'true' })
    port = await kafkaPort(cluster)
    client = await RawClient.connect(port)
  })
  after(async () => {
    client?.close()
    await cluster?.[Symbol.asyncDispose]()
  })

  type Answered = {
    readonly errorCode: number
    readonly baseOffset: number
    readonly errorMessage: string | null
  }

  async function send(
    topic: string,
    records: Buffer | null,
    { acks = -1, version = 9, by = client, index = 0 } = {},
  ): Promise<Answered> {
    const topics = [{ name: topic, partitions: [{ index, records }] }]
    const answer = await by.ask(produce, version, { transactionalId: null, acks, timeoutMs: 5_000, topics })
    return answer.topics[0]!.partitions[0]!
  }

  const sendBatch = (topic: string, content: BatchContent = {}) => send(topic, producedBatch(content))

  type Fetching = {
    fetchOffset?: number
    maxWaitMs?: number
    minBytes?: number
    maxBytes?: number
    version?: number
  }

  async function read(topics: readonly string[], options: Fetching = {}, by = client) {
    const { fetchOffset = 0, maxWaitMs = 0, minBytes = 1, maxBytes = 1_000_000, version = 12 } = options
    const partition = {
      partition: 0,
      currentLeaderEpoch: -1,
      fetchOffset,
      lastFetchedEpoch: -1,
      logStartOffset: -1,
    }
    const answer = await by.ask(fetch, version, {
      replicaId: -1,
      replicaState: { replicaId: -1, replicaEpoch: -1 },
      maxWaitMs,
      minBytes,
      maxBytes,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      rackId: '',
      forgottenTopics: [],
      topics: topics.map(name => ({
        name,
        topicId: NO_UUID,
        partitions: [{ ...partition, partitionMaxBytes: maxBytes }],
      })),
    })
    return answer.topics.map(({ partitions }) => {
      const [{ errorCode, highWatermark, records }] = partitions as [(typeof partitions)[number]]
      const bytes = Buffer.concat(records as Buffer[])
      return { errorCode, highWatermark, bytes }
    })
  }

  test('a version of ApiVersions that is too new is answered in the oldest form, and the connection goes on', async () => {
    for (const version of [6, 99]) {
      const header = Buffer.alloc(10)
      header.writeInt16BE(apiVersions.key)
      header.writeInt16BE(version, 2)
      header.writeInt16BE(-1, 8)
      client.sendFrame(Buffer.concat([header, Buffer.from('whatever there is by then')]))
      const { errorCode, apiKeys } = await client.answer(apiVersions, 0)
      assert.deepEqual([errorCode, apiKeys], [35, [{ apiKey: 18, minVersion: 0, maxVersion: 5 }]])
    }
    const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
    const { apiKeys } = await client.ask(apiVersions, 3, software)
    assert.deepEqual(
      apiKeys.map(({ apiKey }) => apiKey).sort((a, b) => a - b),
      [
        ...[0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23],
        ...[24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51],
        ...[55, 57, 60, 61, 64, 65, 66, 68, 69, 74, 75],
        // These are switched off, and listed all the same.
        ...[38, 39, 40, 41, 76, 77, 78, 79, 80, 81, 83, 84, 85, 86, 87, 88, 89, 90, 91, 92, 93, 94],
      ].sort((a, b) => a - b),
    )
  })

  test('another API, another version, or bytes that are no request close that connection alone', async () => {
    for (const hostile of [
      '0063000000000001ffff',
      '0003006300000001ffff',
      '00',
      '0003000100000001ffff7fffffff',
    ]) {
      const other = await RawClient.connect(port)
      other.sendFrame(Buffer.from(hostile, 'hex'))
      await other.closed()
    }
    const old = await RawClient.connect(port)
    old.send(produce, 1, { transactionalId: null, acks: 1, timeoutMs: 1, topics: [] })
    await old.closed()
    assert.equal(
      (await client.ask(apiVersions, 0, { clientSoftwareName: '', clientSoftwareVersion: '' })).errorCode,
      0,
    )
  })

  test('all topics, none, or those that are named, by name and by id', async () => {
    const topicId = await createTopic(cluster, 'named', { numPartitions: 2 })
    const ask = async (version: number, topics: { name: string | null; topicId: string }[] | null) => {
      const answer = await client.ask(metadata, version, {
        topics,
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      })
      assert.deepEqual(
        answer.brokers.map(({ nodeId }) => nodeId),
        [1, 2],
      )
      return answer.topics.map(({ name, errorCode, partitions }) => [name, errorCode, partitions.length])
    }
    assert.ok((await ask(0, [])).length >= 1)
    assert.deepEqual(await ask(1, []), [])
    assert.deepEqual(await ask(1, null), await ask(0, []))
    assert.deepEqual(await ask(9, [{ name: 'named', topicId: NO_UUID }]), [['named', 0, 2]])
    assert.deepEqual(await ask(12, [{ name: null, topicId }]), [['named', 0, 2]])
    assert.deepEqual(await ask(9, Array(1_000).fill({ name: 'named', topicId: NO_UUID })), [['named', 0, 2]])
    assert.deepEqual(await ask(5, [{ name: 'nowhere', topicId: NO_UUID }]), [['nowhere', 3, 0]])
    const unknown = '01234567-89ab-cdef-0123-456789abcdef'
    assert.deepEqual(await ask(12, [{ name: null, topicId: unknown }]), [[null, 100, 0]])
  })

  test('a topic that is named is made, if the client allows it, and can be used at once', async () => {
    const describe = async (name: string, allowAutoTopicCreation: boolean) => {
      const { topics } = await client.ask(metadata, 9, {
        topics: [{ name, topicId: NO_UUID }],
        allowAutoTopicCreation,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      })
      const [{ errorCode, partitions }] = topics as [(typeof topics)[number]]
      return [
        errorCode,
        ...partitions.map(({ replicaNodes, leaderId }) => [replicaNodes.length, leaderId > 0]),
      ]
    }
    assert.deepEqual(await describe('by-itself', false), [3])
    assert.deepEqual(await describe('by-itself', true), [0, [2, true]])
    assert.deepEqual(await describe('not legal', true), [17])
  })

  test('a batch is stored once, be it sent again; gaps and old epochs are refused', async () => {
    await createTopic(cluster, 'once')
    const request = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1, producerEpoch: -1 }
    const { producerId, producerEpoch, errorCode } = await client.ask(initProducerId, 4, request)
    assert.deepEqual([errorCode, producerEpoch], [0, 0])
    assert.notEqual((await client.ask(initProducerId, 0, request)).producerId, producerId)
    const batch = (baseSequence: number, epoch = 0) =>
      sendBatch('once', { producerId, producerEpoch: epoch, baseSequence, count: 2 })
    const offsets = []
    for (const sequence of [0, 2, 4, 2, 0]) offsets.push((await batch(sequence)).baseOffset)
    assert.deepEqual(offsets, [0, 2, 4, 2, 0])
    assert.equal((await batch(8)).errorCode, 45)
    assert.equal((await batch(0, 1)).errorCode, 0)
    assert.equal((await batch(6)).errorCode, 47)
    assert.equal((await read(['once']))[0]!.highWatermark, 8)
  })

  test('what is wrong with a batch is told, and nothing of it is stored', async () => {
    await createTopic(cluster, 'strict', { config: { 'max.message.bytes': '500' } })
    const damaged = producedBatch()
    damaged[62]! ^= 1
    assert.equal((await send('strict', null)).errorCode, 87)
    assert.equal((await send('strict', damaged)).errorCode, 2)
    assert.equal((await send('strict', producedBatch({ payload: 'x'.repeat(600) }))).errorCode, 10)
    assert.equal((await send('strict', Buffer.concat([producedBatch(), producedBatch()]))).errorCode, 87)
    assert.equal((await send('strict', batchOf({ payload: '' }))).errorCode, 87)
    assert.equal((await send('strict', producedBatch({ codec: 5 }))).errorCode, 76)
    assert.equal((await send('strict', producedBatch({ maxTimestamp: 2 ** 62 }))).errorCode, 32)
    assert.equal((await send('strict', producedBatch(), { acks: 2 })).errorCode, 21)
    assert.equal((await send('nowhere', producedBatch())).errorCode, 3)
    assert.equal((await send('strict', producedBatch(), { index: 1 })).errorCode, 3)
    assert.equal((await read(['strict']))[0]!.highWatermark, 0)
  })

  test('a compacted topic refuses a record without a key', async () => {
    await createTopic(cluster, 'keyed', { config: { 'cleanup.policy': 'compact,delete' } })
    const written = async (key: Buffer | null) => {
      const batch = batchWith(
        [
          { key: Buffer.from('a'), value: null },
          { key, value: null },
        ],
        { timestamp: 1 },
      )
      return (await send('keyed', batch)).errorCode
    }
    assert.deepEqual([await written(null), await written(Buffer.from('b'))], [87, 0])
    assert.equal((await read(['keyed']))[0]!.highWatermark, 2)
  })

  test('a record with two replicas is acknowledged when both have it, and consumers see it then', async () => {
    await createTopic(cluster, 'two', { assignments: [[1, 2]] })
    assert.equal((await sendBatch('two')).errorCode, 0)
    assert.equal((await read(['two']))[0]!.highWatermark, 1)
    await until('the follower shows it', async () => {
      const { body } = await ask('GET', `${cluster.storage[1]!.url}/api/v1/storage/partitions/two/0`)
      return body.leo === 1 && body.role === 'FOLLOWER'
    })
  })

  test('a partition moves with its records', async () => {
    await createTopic(cluster, 'moved')
    const { bytes } = (await read(['moved']))[0]!
    assert.equal(bytes.length, 0)
    for (let i = 0; i < 3; i++) await sendBatch('moved')
    await cluster.write('POST', '/reassignments', [{ topic: 'moved', partition: 0, replicas: [2] }])
    await until('the partition has moved', async () => {
      const { body } = await cluster.read('/topics/moved')
      return body.partitions[0].replicas.join() === '2'
    })
    const other = await RawClient.connect(await kafkaPort(cluster, cluster.storage[1]!))
    const found = await until('its new leader knows', async () => {
      const [answer] = await read(['moved'], {}, other)
      return answer!.errorCode === 0 ? answer! : null
    })
    assert.equal(found.highWatermark, 3)
    assert.equal(found.bytes.length, 3 * producedBatch().length)
    await until('the old leader has deleted its copy', async () => {
      const { body } = await ask('GET', `${cluster.storage[0]!.url}/api/v1/storage/partitions/moved/0`)
      return body?.error?.code === 'UNKNOWN_PARTITION'
    })
    other.close()
  })

  test('who wants no answer gets none, and hears of a mistake by a closed connection', async () => {
    await createTopic(cluster, 'quiet')
    const other = await RawClient.connect(port)
    const topics = (name: string) => [{ name, partitions: [{ index: 0, records: producedBatch() }] }]
    other.send(produce, 7, { transactionalId: null, acks: 0, timeoutMs: 0, topics: topics('quiet') })
    // The write gets no answer. So the next answer belongs to this request.
    await other.ask(apiVersions, 0, { clientSoftwareName: '', clientSoftwareVersion: '' })
    other.send(produce, 7, { transactionalId: null, acks: 0, timeoutMs: 0, topics: topics('nowhere') })
    await other.closed()
    const [found] = await read(['quiet'], { maxWaitMs: 5_000 })
    assert.equal(lastOffsetOf(found!.bytes), 0)
  })

  test('a fetch gives whole batches, the first of all whatever its size, and the others as far as there is room', async () => {
    await createTopic(cluster, 'large')
    await createTopic(cluster, 'small')
    const contents = ['a', 'b', 'c'].map(payload => ({ payload: payload.repeat(1_000), count: 3 }))
    for (const content of contents) await sendBatch('large', content)
    const batchBytes = producedBatch(contents[0]).length
    await sendBatch('small')
    const [large, small] = await read(['large', 'small'], { maxBytes: 10 })
    assert.deepEqual([large!.bytes.length, small!.bytes.length], [batchBytes, 0])
    // A negative limit counts as the smallest one.
    const [one] = await read(['large'], { maxBytes: -(2 ** 31) })
    assert.equal(one!.bytes.length, batchBytes)
    // A read from a segment ends before the batches that are still in memory, and a flush may have come between two sends.
    let tries = 0
    const inside = await until('the last two batches lie together', async () => {
      const topic = `inside-${tries++}`
      await createTopic(cluster, topic)
      for (const content of contents) await sendBatch(topic, content)
      const [found] = await read([topic], { fetchOffset: 4 })
      return found!.bytes.length !== batchBytes && found!.bytes
    })
    assert.deepEqual([baseOffsetOf(inside), inside.length], [3, 2 * batchBytes])
    for (const [fetchOffset, expected] of [
      [9, 0],
      [10, 1],
      [-1, 1],
    ] as const) {
      const [found] = await read(['large'], { fetchOffset })
      assert.deepEqual([found!.errorCode, found!.bytes.length], [expected, 0], `offset ${fetchOffset}`)
    }
  })

  test('a fetch waits for records, and what comes meanwhile is answered at once', async () => {
    await createTopic(cluster, 'awaited')
    const reader = await RawClient.connect(port)
    const reading = read(['awaited'], { maxWaitMs: 60_000 }, reader)
    await sendBatch('awaited')
    assert.equal((await reading)[0]!.bytes.length, producedBatch().length)
    const deleted = read(['awaited'], { maxWaitMs: 60_000, fetchOffset: 1 }, reader)
    await cluster.write('DELETE', '/topics/awaited')
    assert.equal((await deleted)[0]!.errorCode, 3)
    reader.close()
  })

  test('offsets are found by time, and the ends of a log and of its epochs', async () => {
    await createTopic(cluster, 'timed')
    for (const timestamp of [2, 4, 6, 8]) await sendBatch('timed', { timestamp })
    const find = async (timestamp: number) => {
      const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
      const request = {
        replicaId: -1,
        isolationLevel: 0,
        topics: [{ name: 'timed', partitions }],
        timeoutMs: 0,
      }
      const { topics } = await client.ask(listOffsets, 5, request)
      const { errorCode, offset } = topics[0]!.partitions[0]!
      return [errorCode, offset]
    }
    const found = []
    for (const time of [3, 9, EARLIEST, LATEST]) found.push(await find(time))
    assert.deepEqual(found, [
      [0, 1],
      [0, -1],
      [0, 0],
      [0, 4],
    ])
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: 0 }]
    const { topics } = await client.ask(offsetForLeaderEpoch, 4, {
      replicaId: -1,
      topics: [{ name: 'timed', partitions }],
    })
    const { leaderEpoch, endOffset } = topics[0]!.partitions[0]!
    assert.deepEqual([leaderEpoch, endOffset], [0, 4])
  })

  test('records are deleted from the front, on all replicas', async () => {
    await createTopic(cluster, 'shortened', { assignments: [[1, 2]] })
    for (let i = 0; i < 4; i++) await sendBatch('shortened', { count: 2 })
    const shorten = async (topic: string, offset: number) => {
      const partitions = [{ partitionIndex: 0, offset }]
      const answer = await client.ask(deleteRecords, 2, {
        topics: [{ name: topic, partitions }],
        timeoutMs: 5_000,
      })
      const { errorCode, lowWatermark } = answer.topics[0]!.partitions[0]!
      return [errorCode, lowWatermark]
    }
    assert.deepEqual(await shorten('shortened', 3), [0, 3])
    assert.deepEqual(await shorten('shortened', 1), [0, 3], 'what is gone is gone')
    assert.deepEqual(await shorten('shortened', 9), [1, -1])
    assert.deepEqual(await shorten('nowhere', 0), [3, -1])
    assert.equal((await read(['shortened'], { fetchOffset: 2 }))[0]!.errorCode, 1)
    assert.equal(baseOffsetOf((await read(['shortened'], { fetchOffset: 3 }))[0]!.bytes), 2)
    const { body } = await ask('GET', `${cluster.storage[1]!.url}/api/v1/storage/partitions/shortened/0`)
    assert.equal(body.logStartOffset, 3, 'whoever leads next does not bring them back')
    assert.deepEqual(await shorten('shortened', -1), [0, 8])
    assert.deepEqual((await read(['shortened'], { fetchOffset: 8 }))[0]!.errorCode, 0)

    await createTopic(cluster, 'compacted', { config: { 'cleanup.policy': 'compact' } })
    await send('compacted', batchWith([{ key: Buffer.from('a'), value: null }], { timestamp: 1 }))
    assert.deepEqual(await shorten('compacted', 1), [44, -1])
  })

  test('what docs/reference/metrics.md lists is served, and counts', async () => {
    await createTopic(cluster, 'measured')
    const [node] = cluster.storage
    const written = async () => sampleOf(await scrape(node!), 'dmq_records_written_bytes_total')!
    const before = await written()
    await sendBatch('measured')
    assert.equal(await written(), before + producedBatch().length)

    const families = await scrape(node!)
    const ofLog = (name: string) =>
      sampleOf(families, `dmq_partition_${name}`, { topic: 'measured', partition: '0' })
    assert.deepEqual(
      ['start_offset', 'end_offset', 'size_bytes', 'last_record_timestamp_seconds'].map(ofLog),
      [0, 1, producedBatch().length, 1],
    )

    const rows = documented("Kafka's clients")
    assert.equal(rows.length, 4)
    for (const { name, type, help } of rows) {
      const family = families.get(name)
      assert.deepEqual([name, family?.type, family?.help], [name, type, help])
      assert.ok(family!.samples.length > 0, name)
    }
  })

  test('a storage node lists its replicas in pages, each replica once', async () => {
    await createTopic(cluster, 'paged', { numPartitions: 7 })
    await sendBatch('paged')
    const get = async (path: string) =>
      (await ask('GET', `${cluster.storage[0]!.url}/api/v1/storage${path}`)).body
    const { partitions: all } = await get('/status')

    for (const path of ['/partitions', '/status']) {
      const pages = [await get(`${path}?limit=3`)]
      while (pages.at(-1).next !== null) pages.push(await get(`${path}?limit=3&after=${pages.at(-1).next}`))
      assert.equal(pages.length, Math.ceil(all.length / 3))
      assert.deepEqual(
        pages.flatMap(({ partitions }) => partitions),
        all,
      )
    }
  })

  test('records that are none do not hold up a search by time', async () => {
    await createTopic(cluster, 'nonsense')
    // The batch claims two thousand million records, and the length of the first one is -1.
    await send('nonsense', batchOf({ count: 2 ** 31 - 1, payload: Buffer.from([1]) }))
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 5 }]
    const topics = [{ name: 'nonsense', partitions }]
    const request = { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 0 }
    const answer = await client.ask(listOffsets, 5, request)
    assert.equal(answer.topics[0]!.partitions[0]!.errorCode, 0)
  })
})
