import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { fetch, plainFetch } from '../../src/shared/protocol/kafka/apis/fetch.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { batchBytes, isSound } from '../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, recordsIn } from '../../src/shared/protocol/kafka/records.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'

async function write(client: RawClient, values: readonly Buffer[]): Promise<void> {
  for (const value of values) {
    const partitions = [{ index: 0, records: batchWith([{ key: null, value }], { timestamp: Date.now() }) }]
    const answer = await client.ask(produce, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 60_000,
      topics: [{ name: 't', partitions }],
    })
    assert.equal(answer.topics[0]!.partitions[0]!.errorCode, 0)
  }
}

function requestAt(fetchOffset: number, partitionMaxBytes: number): any {
  const topics = [{ name: 't', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes }] }]
  return { ...plainFetch, maxWaitMs: 0, minBytes: 1, maxBytes: 2 ** 30, topics }
}

/** Returns the values of an answer, or its error. */
function valuesOf({ topics }: any): Buffer[] | number {
  const { errorCode, records } = topics[0].partitions[0]
  const values: Buffer[] = []
  for (let rest: Buffer = records[0]; rest.length > 0; rest = rest.subarray(batchBytes(rest))) {
    assert.ok(isSound(rest.subarray(0, batchBytes(rest))))
    values.push(recordsIn(rest)[0]!.value!)
  }
  return errorCode || values
}

/** `sendfile` runs in other threads, so its bytes do not count here. Only Linux tells this figure. */
function bytesWrittenByEventLoop(pid: number): number {
  if (process.platform !== 'linux') return 0
  return Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${pid}/task/${pid}/io`, 'utf8'))![1])
}

for (const sendfile of ['true', 'false'])
  test(`with --sendfile ${sendfile}, readers get the same bytes from any offset, and none that is damaged`, async () => {
    await using cluster = await startKafkaCluster(1, ['--sendfile', sendfile])
    const node = cluster.storage[0]!
    await createTopic(cluster, 't')
    const port = await kafkaPort(cluster)
    const client = await RawClient.connect(port)
    const values = Array.from({ length: 200 }, (_, i) => randomBytes(i % 10 === 9 ? 400_000 : 9_000 + i))
    await write(client, values)

    for (const offset of [0, 3, 9, 57, 199])
      for (const bytesMax of [1, 200_000, 1_000_000]) {
        const found = valuesOf(await client.ask(fetch, 11, requestAt(offset, bytesMax))) as Buffer[]
        assert.ok(
          found.length > 0 &&
            Buffer.concat(found).equals(Buffer.concat(values.slice(offset, offset + found.length))),
        )
        assert.ok(found.length === 1 || Buffer.concat(found).length <= bytesMax)
      }

    // More than a socket holds, behind each other. Another client hangs up in the middle of the same.
    const copiedBefore = bytesWrittenByEventLoop(node.pid!)
    const leaving = await RawClient.connect(port)
    for (const one of [leaving, client, client]) one.send(fetch, 11, requestAt(0, 2 ** 30))
    leaving.socket.once('data', () => leaving.close())
    for (let i = 0; i < 2; i++)
      assert.ok(
        Buffer.concat(valuesOf(await client.answer(fetch, 11)) as Buffer[]).equals(Buffer.concat(values)),
      )
    if (process.platform === 'linux') {
      const copied = bytesWrittenByEventLoop(node.pid!) - copiedBefore
      assert.equal(
        copied >= Buffer.concat(values).length,
        sendfile === 'false',
        `${copied} bytes were copied`,
      )
    }
    client.close()

    await node.end('SIGTERM')
    const [path] = globSync(`${node.folder}/records/logs/*/*.log`)
    writeFileSync(path!, readFileSync(path!).fill(0, 600_000, 600_010))
    node.start()
    await cluster.ready()
    const later = await RawClient.connect(await kafkaPort(cluster))
    for (let i = 0; i < 2; i++) {
      assert.equal((valuesOf(await later.ask(fetch, 11, requestAt(0, 2 ** 30))) as Buffer[]).length, 19)
      assert.equal(
        valuesOf(await later.ask(fetch, 11, requestAt(19, 2 ** 30))),
        KAFKA_ERRORS.KAFKA_STORAGE_ERROR,
      )
    }
    later.close()
    assert.match(
      await cluster.dmq('explain', 'partition', 't-0'),
      /broker 101 cannot read some records of t-0/,
    )
  })
