import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Source } from '../../../../src/clients/copy/ends.ts'
import { SCHEMAS_TOPIC } from '../../../../src/shared/metadata/schemas-topic.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, OneTopic, verified } from './scene.ts'

test('a schema that is registered after the first look, and that a copied record may name, is copied too', async () => {
  const [records, schemas] = [new OneTopic().add(['record']), new OneTopic().add(['first schema'])]
  records.onRead = () => {
    if (schemas.end === 1) schemas.add(['second schema'])
  }
  const both: Source = Object.assign(new OneTopic(), {
    async topics() {
      const [ofRecords, ofSchemas] = [await records.topics(), await schemas.topics()]
      const named = { ...ofSchemas.topics[0]!, name: SCHEMAS_TOPIC, origin: 'cluster/two' }
      return { topics: [...ofRecords.topics, named], refused: [] }
    },
    read: (wanted: any[]) =>
      Promise.all(wanted.map(async one => (await (one.topic === 't' ? records : schemas).read([one]))[0]!)),
  })
  const disk = new MemoryDisk()
  assert.deepEqual((await backUp(both, disk)).faults, [])
  assert.equal((await verified(disk)).records, 3)
})
