import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, FOLDER, groupAt, OneTopic, saved, storeOn, verified } from './scene.ts'

// As release 1bce9ae1 has written them.
const MANIFEST =
  '{"format":1,"checksum":1491240176,"topics":[{"name":"t","origin":"cluster/one","config":{},"replicationFactor":1,"partitions":[{"start":0,"end":2,"files":[{"base":0,"madeAt":0,"bytes":138,"oldest":1,"newest":1}],"lastAt":[0,69]}],"copiedAt":0}],"groups":[{"groupId":"g","offsets":[{"topic":"t","partition":0,"offset":1,"metadata":""}]}],"settings":[]}'
const LOG =
  'AAAAAAAAAAAAAAA5AAAAAAKkEcz1AAAAAAAAAAAAAAAAAAEAAAAAAAAAAf//////////////////AAAAAQ4AAAABAmEAAAAAAAAAAAEAAAA5AAAAAAKQ9mRsAAAAAAAAAAAAAAAAAAEAAAAAAAAAAf//////////////////AAAAAQ4AAAABAmIA'
const MANIFEST_WITHOUT_RECORDS =
  '{"format":1,"checksum":643965307,"topics":[{"name":"t","origin":"cluster/one","config":{},"replicationFactor":1,"partitions":[{"start":70,"end":70,"files":[],"lastAt":null}],"copiedAt":0}],"groups":[],"settings":[]}'

function diskWith(manifest: string): MemoryDisk {
  const disk = new MemoryDisk()
  disk.makeFolder(`${FOLDER}/t-0`)
  disk.put(`${FOLDER}/copy.json`, Buffer.from(`${manifest}\n`))
  return disk
}

test('a backup of an earlier release verifies, restores and is continued', async () => {
  const [disk, restored] = [diskWith(MANIFEST), new MemoryDisk()]
  disk.put(`${FOLDER}/t-0/${'0'.repeat(20)}.log`, Buffer.from(LOG, 'base64'))
  assert.deepEqual((await verified(disk)).faults, [])
  assert.deepEqual((await backUp(await FolderSource.open(storeOn(disk)), restored)).faults, [])
  assert.partialDeepStrictEqual(await saved(restored), { records: ['0:a', '1:b'], groups: [groupAt(1)] })
  assert.deepEqual((await backUp(new OneTopic().add(['a']).add(['b']).add(['c']), disk)).faults, [])
  assert.deepEqual((await saved(disk)).records, ['0:a', '1:b', '2:c'])
})

test('a partition without records in a backup of an earlier release gets its empty file from the next run', async () => {
  const disk = diskWith(MANIFEST_WITHOUT_RECORDS)
  await backUp(Object.assign(new OneTopic(), { start: 70, end: 70 }), disk)
  assert.deepEqual(disk.list(`${FOLDER}/t-0`), [`${'70'.padStart(20, '0')}.log`])
})
