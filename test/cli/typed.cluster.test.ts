import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { findCoordinator } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { initProducerId } from '../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { runDmq } from '../harness/cli.ts'
import fc from '../harness/fast-check.ts'
import { ask } from '../harness/http.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { until } from '../harness/until.ts'

/** Tests arguments as people type them, and output that holds what clients wrote. */
let cluster: Cluster
let client: RawClient
const START = Date.now() - 10_000
before(async () => {
  cluster = await startCluster({ topics: { times: 12 } })
  client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
  await cluster.produce(
    'times',
    ...[0, 1, 2].map(i => ({ value: `${i}`, partition: 10, timestamp: START + i })),
  )
})
after(async () => {
  client?.close()
  await cluster?.stop()
})

const run = (...args: string[]) => runDmq(cluster.restUrl, '', args)
const rest = (method: string, path: string, body?: object) =>
  ask(method, `${cluster.restUrl}/api/v1/metadata${path}`, body)

async function commit(groupId: string, topic = 'times', partitionIndex = 10): Promise<void> {
  const partitions = [{ partitionIndex, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: '' }]
  await until('the offset is committed', async () => {
    await client.ask(findCoordinator, 3, { key: 'any', keyType: 0, coordinatorKeys: [] })
    const request = {
      groupId,
      generationId: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics: [{ name: topic, partitions }],
    }
    return (await client.ask(offsetCommit, 8, request)).topics[0]!.partitions[0]!.errorCode === 0
  })
}

test('dmq explain refuses a word that it does not know, instead of explaining the cluster', async () => {
  const { code, out, err } = await run('explain', 'orders')
  assert.deepEqual([code, out], [2, ''])
  assert.match(
    err,
    /"orders" is not expected here\. dmq explain takes nothing, or partition, broker.*dmq job show QUEUE ID/,
  )
})

test('what could be a time or an offset is understood or refused', async () => {
  const from = (place: string, ...more: string[]) =>
    run('consume', 'times', '--values', '--from', place, ...more)
  assert.equal((await from(`${START + 1}`)).out, '1\n2\n')
  assert.equal((await from('10:02', '-p', '10')).out, '2\n')
  assert.match((await from('10:30')).err, /"10:30", which may be a time of day or an offset of a partition/)
  assert.match(
    (await from('1700000000')).err,
    /beyond the last offset \(3\), and may be a time: give 2023-11-14T22:13:20Z/,
  )

  assert.match((await from('946684800000')).err, /may be a time: give 2000-01-01T00:00:00Z/)
  assert.match((await from('77')).err, /no record was found from 77 on/)

  await commit('reset')
  const reset = async (to: unknown) =>
    (await rest('POST', '/consumer-groups/reset/offsets', { to, dryRun: true })).body
  assert.deepEqual(
    (await Promise.all([START + 2, 1_700_000_000_000, 1, 999, '1969-01-01'].map(reset))).map(
      ({ offsets }) => offsets.find(({ partition }: any) => partition === 10).after,
    ),
    [2, 0, 1, 3, 0],
  )
  assert.match(
    (await reset(20_261_224)).error.message,
    /may be a time: give 2026-12-24T00:00:00Z for that, or latest/,
  )
})

test('durations and sizes take units', async () => {
  await run(
    'topic',
    'create',
    'units',
    '-c',
    'retention.ms=7d',
    '-c',
    'segment.bytes = 64MiB',
    '--timeout',
    '1m',
  )
  const { config } = (await rest('GET', '/topics/units')).body
  assert.deepEqual([config['retention.ms'], config['segment.bytes']], ['604800000', '67108864'])
  assert.equal(
    (await rest('PATCH', '/configs', { config: { 'offsets.retention.minutes': '1d' } })).body.config[
      'offsets.retention.minutes'
    ],
    '1440',
  )
  assert.match(
    (await rest('PATCH', '/topics/units', { config: { 'retention.bytes': '5G' } })).body.error.message,
    /"5G"; expected an integer: bytes, or with a unit/,
  )

  assert.equal(
    JSON.parse((await run('reassign', 'throttle', '--bytes-per-second', '50MB', '--json')).out)
      .moveBytesPerSecond,
    50_000_000,
  )
  const { out } = await run(
    'quota',
    'set',
    '--client',
    'c',
    'producer_byte_rate=1MiB/s',
    'request_percentage=50%',
    '--json',
  )
  assert.deepEqual(JSON.parse(out)[0].limits, { producer_byte_rate: 2 ** 20, request_percentage: 50 })
})

test('any name of a group or a transaction can be described and deleted', async () => {
  for (const name of ['', '..', '-', 'a/b?c#d%2F', 'nul\0\n', 'é'.repeat(16_383)]) {
    const typed = ['--json', '--escaped', '--', JSON.stringify(name).slice(1, -1)]
    await commit(name)
    assert.equal(JSON.parse((await run('group', 'describe', ...typed)).out).groupId, name)
    assert.equal((await run('group', 'delete', ...typed)).code, 0)
    assert.deepEqual(await cluster.committed(name), [])
  }

  const transactionalId = '.'
  await until('the id is taken', async () => {
    await client.ask(findCoordinator, 3, { key: transactionalId, keyType: 1, coordinatorKeys: [] })
    return (
      (
        await client.ask(initProducerId, 1, {
          transactionalId,
          transactionTimeoutMs: 1_000,
          producerId: -1,
          producerEpoch: -1,
        })
      ).errorCode === 0
    )
  })
  assert.match((await run('transaction', 'describe', '.')).out, /^transactional id +\.$/m)
  assert.equal((await run('transaction', 'abort', '.')).code, 0)
})

test('no text from a client puts a control character, or a line, into output for people', async () => {
  const unit = fc.constantFrom(...'\x1b[2J\n\r\t\x07\x08\x9b\x7f\u202e\u2028ab')
  const texts = [...new Set(await fc.sample(fc.string({ unit, minLength: 4 }), { seed: 1, numRuns: 20 }))]
  const all = texts.join('')
  await cluster.reset()
  await cluster.createTopic('text')
  await cluster.produce('text', ...texts.map(text => ({ key: text, value: text, headers: { [text]: text } })))
  for (const text of [all, ...texts]) await commit(text, 'text', 0)
  await rest('PATCH', '/quotas', { clientId: all, limits: { producer_byte_rate: 1 } })

  const commands: [string[], lines: number][] = [
    [['consume', 'text'], texts.length],
    [['group', 'list'], texts.length + 2],
    [['group', 'describe', all], 9],
    [['group', 'describe', `${all}?`], 1],
    [['explain', 'group', all], 2],
    [['quota', 'list'], 2],
    [['history', '-n', '2'], 3],
  ]
  for (const [args, lines] of commands) {
    const { out, err } = await run(...args)
    assert.doesNotMatch(out + err, /[^\P{Cc}\n]|[\u202e\u2028]/u, args[0])
    assert.equal((out + err).split('\n').length - 1, lines, out + err)
  }
  assert.equal(
    (await run('consume', 'text', '--values')).out,
    `${texts.join('\n')}\n`,
    'a pipe gets values as they are',
  )
})

test('no timestamp crashes a command, or hides a lag', async () => {
  await cluster.createTopic('odd', { config: { 'message.timestamp.after.max.ms': '9223372036854775807' } })
  for (const timestamp of [2 ** 62, -(2 ** 60), 253_402_300_800_000]) {
    const partitions = [
      { index: 0, records: batchWith([{ key: null, value: Buffer.from('v') }], { timestamp }) },
    ]
    const { topics } = await client.ask(produce, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 60_000,
      topics: [{ name: 'odd', partitions }],
    })
    assert.equal(topics[0]!.partitions[0]!.errorCode, 0)
  }
  await commit('odd', 'odd', 0)
  assert.equal(
    (await run('consume', 'odd')).out.match(/^\(timestamp -?\d+\) {2}0:\d {2}- {2}v$/gm)?.length,
    3,
  )
  assert.match((await run('explain', 'group', 'odd')).out, /behind by 3 records/)
  for (const args of [
    ['topic', 'describe', 'odd'],
    ['group', 'describe', 'odd'],
    ['consume', 'odd', '--newest-first'],
  ])
    assert.equal((await run(...args)).code, 0)
})

test('nor does the rack of a broker', async () => {
  const port = Number(new URL(cluster.restUrl).port)
  await rest('POST', '/brokers', { brokerId: 9, host: '127.0.0.1', port, rack: 'a\x1b[2J\nb' })
  for (const args of [['broker', 'list'], ['broker', 'describe', '9'], ['history']])
    assert.match((await run(...args)).out, /a\\u001b\[2J\\nb/)
})
