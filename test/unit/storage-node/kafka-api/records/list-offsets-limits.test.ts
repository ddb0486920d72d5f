import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../../src/shared/protocol/kafka/error-codes.ts'
import { batch, CODECS, record } from '../../../../harness/kafka/requests.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { appendTo, Brokers, until } from '../../broker/brokers.ts'
import { Client } from '../client.ts'

const TIME = 1_800_000_000_000

for (const [mib, offset, what] of [
  [31, 1, 'the record of that time'],
  [32, 0, 'the first record'],
] as const)
  test(`a search by time in a compressed batch with a value of ${mib} MiB finds ${what}`, async () => {
    await using brokers = new Brokers(new Machine().withBrokers(1))
    brokers.createTopic('t', 1, {}, [1])
    await brokers.start(1)
    const hosted = brokers.hosted(1)
    const large = { ...record('', 'a', TIME), value: Buffer.alloc(mib * 2 ** 20) }
    appendTo(hosted, batch([large, record('v', 'b', TIME + 1)], { codec: CODECS.zstd }))
    await until(
      () => 'the records are committed',
      () => hosted.highWatermark === hosted.end,
    )
    assert.deepEqual(await new Client(brokers.broker(1)).offsetAt(TIME + 1), [KAFKA_ERRORS.NONE, offset])
  })
