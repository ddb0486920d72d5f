import { APPEND_TIME, CONTROL } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { describeProducers, initProducerId, listOffsets, produce } from '../../harness/kafka/apis.ts'
import {
  batch,
  CODECS,
  HOUR_MS,
  NO_TOPIC,
  offsetRequest,
  produceRequest,
  record,
  sealed,
  TIME,
} from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import { BATCH_CONTENT_CASES } from './batch-content.ts'
import { newProducer, readAll, readEnd } from './requests.ts'

const requests = inVersions(produce, [5, 7, 8, 9, 12], 'requests', async (stage, version) => {
  const topic = await stage.topic('a', {}, 2)
  const send = (what: string, ...args: Parameters<typeof produceRequest>) =>
    stage.ask(what, produce, version, produceRequest(...args))
  await send('ordinary', topic, batch(3))
  await send('acks=1', topic, batch(1), { acks: 1 })
  await send('acks=2', topic, batch(1), { acks: 2 })
  await send('unknown topic', NO_TOPIC, batch(1))
  await send('acks=2 and unknown topic', NO_TOPIC, batch(1), { acks: 2 })
  await send('illegal topic', { ...NO_TOPIC, name: 'a b' }, batch(1))
  for (const index of [-1, 2]) await send(`partition ${index}`, topic, batch(1), { index })
  if (version < 13) await send('internal topic', { ...NO_TOPIC, name: '__consumer_offsets' }, batch(1))
  await send('zstd', topic, batch(2, { codec: CODECS.zstd }), { index: 1 })
  await send('empty records', topic, Buffer.alloc(0))
  await send('two batches', topic, Buffer.concat([batch(1), batch(1)]))
  const mixed = [
    { index: 0, records: batch(1) },
    { index: 5, records: batch(1) },
  ]
  await stage.ask('good and bad partitions', produce, version, {
    ...produceRequest(topic, null),
    topics: [{ ...topic, partitions: mixed }],
  })
  await readAll(stage, topic)
})

const changed = (change: (bytes: Buffer) => unknown, codec: number) => sealed(batch(3, { codec }), change)
const withAttribute = (bit: number) => (bytes: Buffer) => bytes.writeInt16BE(bytes.readInt16BE(21) | bit, 21)

/** Ways in which a batch can be wrong. */
const BROKEN: Readonly<Record<string, (codec: number) => Buffer>> = {
  'a wrong checksum': codec => batch(3, { codec }).fill(0, 17, 21),
  'half a batch': codec => batch(3, { codec }).subarray(0, 70),
  'half a header': codec => batch(3, { codec }).subarray(0, 30),
  'bytes behind the batch': codec => Buffer.concat([batch(3, { codec }), Buffer.of(1, 2, 3)]),
  'format 1': codec => changed(bytes => bytes.writeInt8(1, 16), codec),
  'format 3': codec => changed(bytes => bytes.writeInt8(3, 16), codec),
  'a base offset': codec => changed(bytes => bytes.writeInt32BE(7, 4), codec),
  'a leader epoch': codec => changed(bytes => bytes.writeInt32BE(7, 12), codec),
  'no record': codec => batch([], { codec }),
  'a count that is too small': codec => changed(bytes => bytes.writeInt32BE(2, 57), codec),
  'a negative count': codec => changed(bytes => bytes.writeInt32BE(-1, 57), codec),
  'a last offset that is too large': codec => changed(bytes => bytes.writeInt32BE(5, 23), codec),
  'fewer records than it counts': codec =>
    changed(bytes => [bytes.writeInt32BE(3, 23), bytes.writeInt32BE(4, 57)], codec),
  'content that is no records': codec => changed(bytes => bytes.fill(0x7f, 61), codec),
  'a control batch': codec => changed(withAttribute(CONTROL), codec),
  'append time': codec => changed(withAttribute(APPEND_TIME), codec),
  'an unknown codec': codec => changed(withAttribute(7), codec),
  'a transaction without an id': codec =>
    batch(3, { codec, producer: { producerId: 1, producerEpoch: 0 }, isTransactional: true }),
  'a producer without a sequence': codec =>
    batch(3, { codec, producer: { producerId: 1, producerEpoch: 0 }, sequence: -1 }),
}

const forEachCodec = (
  name: string,
  play: (stage: Parameters<Case['play']>[0], codec: number) => Promise<unknown>,
): Case[] =>
  Object.entries(CODECS).map(([codecName, codec]) => ({
    name: `${name}, codec ${codecName}`,
    play: stage => play(stage, codec),
  }))

const broken = forEachCodec('broken batches', async (stage, codec) => {
  const topic = await stage.topic('a', {}, Object.keys(BROKEN).length)
  for (const [index, [what, make]] of Object.entries(BROKEN).entries())
    await stage.ask(what, produce, 9, produceRequest(topic, make(codec), { index }))
})

const POSITIONS = [[0], [1], [2], [0, 2]]

const rules = forEachCodec('rules for each record', async (stage, codec) => {
  const now = Date.now()
  const topic = await stage.topic('a', {
    'cleanup.policy': 'compact',
    'message.timestamp.before.max.ms': `${HOUR_MS}`,
  })
  const usual = await stage.topic('b')
  const wrong = {
    'no key': record('v', null, now),
    'too early': record('v', 'k', now - 2 * HOUR_MS),
    'too late': record('v', 'k', now + 2 * HOUR_MS),
    'no key and too late': record('v', null, now + 2 * HOUR_MS),
    'no timestamp': record('v', 'k', -1),
    'an empty key and no value': record(null, '', now),
  }
  const withAt = (positions: readonly number[], odd: ReturnType<typeof record>) =>
    batch(
      [0, 1, 2].map(i => (positions.includes(i) ? odd : record('v', 'k', now))),
      { codec },
    )
  for (const positions of POSITIONS) {
    for (const [what, odd] of Object.entries(wrong))
      await stage.ask(`${what} at ${positions}`, produce, 9, produceRequest(topic, withAt(positions, odd)))
    await stage.ask(
      `too late at ${positions}, with defaults`,
      produce,
      9,
      produceRequest(usual, withAt(positions, wrong['too late'])),
    )
  }
  await stage.ask(
    'one without a key, one too late',
    produce,
    9,
    produceRequest(topic, batch([wrong['no key'], wrong['too late']], { codec })),
  )
  await stage.ask(
    'no key, in a version without errors of records',
    produce,
    7,
    produceRequest(topic, withAt([1], wrong['no key'])),
  )
  await readEnd(stage, topic)
})

const sizes = forEachCodec('sizes', async (stage, codec) => {
  const [fitting, larger] = [50, 51].map(count =>
    batch([record(Array.from({ length: count }, (_, i) => `${i * 7919}`).join())], { codec }),
  ) as [Buffer, Buffer]
  const topic = await stage.topic('a', { 'max.message.bytes': `${fitting.length}` })
  await stage.ask('at the limit', produce, 9, produceRequest(topic, fitting))
  await stage.ask('past the limit', produce, 9, produceRequest(topic, larger))
  const opened = await stage.topic('b', { 'max.decompressed.message.bytes': '1000' })
  for (const lengths of [[900], [900, 900], [1_100], [1, 1_100]])
    await stage.ask(
      `records of ${lengths} bytes`,
      produce,
      9,
      produceRequest(
        opened,
        batch(
          lengths.map(length => record('x'.repeat(length))),
          { codec },
        ),
      ),
    )
})

const compression = forEachCodec('compression.type', async (stage, codec) => {
  for (const type of ['producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd']) {
    const topic = await stage.topic(type, { 'compression.type': type, 'max.message.bytes': '2000' })
    const producer = await newProducer(stage)
    for (const what of ['written', 'repeated'])
      await stage.ask(`${what} to ${type}`, produce, 9, produceRequest(topic, batch(2, { codec, producer })))
    await readAll(stage, topic, type)
    await stage.ask(
      `large when opened, to ${type}`,
      produce,
      9,
      produceRequest(topic, batch([record('x'.repeat(5_000))], { codec })),
    )
  }
})

const appendTime = forEachCodec('LogAppendTime', async (stage, codec) => {
  const topic = await stage.topic('a', { 'message.timestamp.type': 'LogAppendTime' })
  const records = () => batch([record('a'), record('b', 'k', Date.now() + 2 * HOUR_MS)], { codec, producer })
  const producer = await newProducer(stage)
  for (const what of ['written', 'repeated'])
    await stage.ask(what, produce, 9, produceRequest(topic, records()))
  await readAll(stage, topic)
  await stage.ask('by time', listOffsets, 7, offsetRequest(topic, TIME + 1))
})

const idempotence = inVersions(produce, [], 'idempotent producers', async (stage, version) => {
  const topic = await stage.topic('a', {}, 2)
  const first = await newProducer(stage)
  const send = (what: string, sequence: number, count = 1, producerEpoch = 0, index = 0) =>
    stage.ask(
      what,
      produce,
      version,
      produceRequest(topic, batch(count, { producer: { ...first, producerEpoch }, sequence }), { index }),
    )
  await send('the first batch', 0, 2)
  await send('the same again', 0, 2)
  await send('a part of it', 0)
  await send('a gap', 3)
  for (const sequence of [2, 3, 4, 5, 6]) await send('the next', sequence)
  await send('the fifth from the end again', 2)
  await send('the sixth from the end again', 0, 2)
  await send('a new epoch that does not begin at 0', 7, 1, 1)
  await send('a new epoch', 0, 1, 1)
  await send('the old epoch', 7)
  await send('an unknown producer that does not begin at 0', 2 ** 31 - 2, 2, 0, 1)
  await send('sequences wrap', 0, 1, 0, 1)
  await stage.ask('its state', describeProducers, 0, {
    topics: [
      { name: topic.name, partitionIndexes: [0, 2] },
      { name: NO_TOPIC.name, partitionIndexes: [0] },
      { name: 'a b', partitionIndexes: [0] },
    ],
  })
})

const ids = inVersions(initProducerId, [3], 'without a transaction', async (stage, version) => {
  const { producerId } = await stage.ask('ordinary', initProducerId, version, { transactionalId: null })
  await stage.ask('with its id', initProducerId, version, {
    transactionalId: null,
    producerId,
    producerEpoch: 0,
  })
  await stage.ask('an id without an epoch', initProducerId, version, { transactionalId: null, producerId })
})

export const PRODUCE_CASES = [
  requests,
  broken,
  BATCH_CONTENT_CASES,
  rules,
  sizes,
  compression,
  appendTime,
  idempotence,
  ids,
].flat()
