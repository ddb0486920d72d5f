import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { BATCH_HEADER_BYTES } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { PeerClient } from '../../../../src/storage-node/broker/peer-client.ts'
import type { LeaderClient } from '../../../../src/storage-node/kafka-api/leader-client.ts'
import { PartitionWriter } from '../../../../src/storage-node/topics/partition-writer.ts'

const RECORD_BYTES = 100

/** A leader that takes each batch unless `errorOf` has an error for it. Each character is a record. */
function leader(errorOf: (values: string) => number = () => KAFKA_ERRORS.NONE) {
  const [writer, batches] = [new PartitionWriter(async () => 1), [] as string[]]
  let end = 0
  const clientOf = (caller: string) => ({
    broker: { clock: nodeClock, peerClient: new PeerClient({ clock: nodeClock } as never) },
    async append(_topic: string, _partition: number, batch: Buffer) {
      const values = recordsIn(batch)
        .map(({ value }) => value)
        .join('')
      const [errorCode, baseOffset] = [errorOf(values), end]
      batches.push(`${caller}:${values}`)
      if (errorCode === KAFKA_ERRORS.NONE) end += values.length
      return { errorCode, baseOffset, recordErrors: [] }
    },
  })
  async function write(values: string, caller = 'ada'): Promise<number | string> {
    const records = Array.from(values, value => ({ key: null, value: Buffer.from(value) }))
    const written = await writer.write({
      to: { client: clientOf(caller) as unknown as LeaderClient, topic: 'orders', partition: 0 },
      batch: { partition: 0, records, lines: [], bytes: BATCH_HEADER_BYTES + RECORD_BYTES * records.length },
      caller,
      batchBytes: BATCH_HEADER_BYTES + 4 * RECORD_BYTES,
    })
    return 'baseOffset' in written ? written.baseOffset : `error ${written.errorCode}`
  }
  return { write, batches }
}

describe('PartitionWriter', () => {
  test('merges the writes that wait, in order and up to the size of a batch', async () => {
    const { write, batches } = leader()
    assert.deepEqual(await Promise.all(['a', 'bc', 'd', 'ef', 'g'].map(one => write(one))), [0, 1, 3, 4, 6])
    assert.deepEqual(batches, ['ada:a', 'ada:bcd', 'ada:efg'])
  })

  test('never puts the records of two callers into one batch', async () => {
    const { write, batches } = leader()
    await Promise.all([write('a'), write('b', 'bob'), write('c'), write('d', 'bob'), write('e')])
    assert.deepEqual(batches, ['ada:a', 'bob:bd', 'ada:ce'])
  })

  test('a refused record fails only its own write', async () => {
    const { INVALID_RECORD, NONE } = KAFKA_ERRORS
    const { write } = leader(values => (values.includes('!') ? INVALID_RECORD : NONE))
    assert.deepEqual(await Promise.all(Array.from('ab!c', one => write(one))), [
      0,
      1,
      `error ${INVALID_RECORD}`,
      2,
    ])
  })

  test('does not write the parts again if an earlier attempt of their batch may be written', async () => {
    const { MESSAGE_TOO_LARGE, NONE, REQUEST_TIMED_OUT } = KAFKA_ERRORS
    const errors = [NONE, REQUEST_TIMED_OUT, MESSAGE_TOO_LARGE]
    const { write, batches } = leader(() => errors.shift() ?? NONE)
    const unknown = `error ${REQUEST_TIMED_OUT}`
    assert.deepEqual(await Promise.all(Array.from('abc', one => write(one))), [0, unknown, unknown])
    assert.deepEqual(batches, ['ada:a', 'ada:bc', 'ada:bc'])
  })
})
