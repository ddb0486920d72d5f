import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Image } from '../../../../../src/shared/metadata/image.ts'
import { ChangedPartitions } from '../../../../../src/storage-node/node/copy/changed-partitions.ts'

test('configs of all brokers that change concern every partition, also the first change after a whole image', () => {
  const changed = new ChangedPartitions()
  const { cluster } = new Image()
  assert.equal(changed.take(), null, 'nothing is known yet')

  changed.note([{ kind: 'clusterSet', cluster }])
  assert.equal(changed.take(), null, 'the image may have had configs that are gone now')
  changed.note([{ kind: 'clusterSet', cluster: { ...cluster, moveBytesPerSecond: 5 } }])
  assert.deepEqual(changed.take(), { rows: [], topicIds: new Set() })
  changed.note([{ kind: 'clusterSet', cluster: { ...cluster, config: { 'log.segment.bytes': '1048576' } } }])
  assert.equal(changed.take(), null)
})
