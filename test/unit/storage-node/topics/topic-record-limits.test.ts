import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsToShow } from '../../../../src/storage-node/topics/topic-record.ts'
import { batch, CODECS } from '../../../harness/kafka/requests.ts'

test('a batch that decompresses to more than 32 MiB shows as one record that says so', async () => {
  const half = { key: null, value: Buffer.alloc(2 ** 24) }
  const shown = [...(await recordsToShow(batch([half, half], { codec: CODECS.zstd }), 0))]
  assert.equal(shown.length, 1)
  assert.match(`${shown[0]!.unreadable}`, /33554432/)
})
