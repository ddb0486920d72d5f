import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Source } from '../../../../src/clients/copy/ends.ts'
import type { BackupStore } from '../../../../src/clients/copy/folder/backup-store.ts'
import { DirectoryStore } from '../../../../src/clients/copy/folder/directory-store.ts'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { type FolderOptions, FolderTarget } from '../../../../src/clients/copy/folder/folder-target.ts'
import { checkedBytes } from '../../../../src/clients/copy/folder/manifest.ts'
import { recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, copied, FOLDER, OneTopic, storeOn, verified } from './scene.ts'

const LOG = `${'0'.repeat(20)}.log`

function sourceOf(topics: Record<string, OneTopic>): Source {
  return Object.assign(new OneTopic(), {
    async topics() {
      const each = Object.entries(topics).map(async ([name, one]) => ({
        ...(await one.topics()).topics[0]!,
        name,
      }))
      return { topics: await Promise.all(each), refused: [] }
    },
    read: async (wanted: Parameters<Source['read']>[0]) =>
      (await Promise.all(wanted.map(one => topics[one.topic]!.read([one])))).flat(),
  })
}

function twins() {
  return { Orders: new OneTopic().add(['A']), orders: new OneTopic().add(['a']) }
}

/** Every spelling of a name leads to the same file. */
function ignoringCase(disk: MemoryDisk): BackupStore {
  const lower = (arg: unknown) => (typeof arg === 'string' ? arg.toLowerCase() : arg)
  const calls = Object.entries(asyncDisk(disk)).map(([name, call]) => [
    name,
    (...args: unknown[]) => Reflect.apply(call, null, args.map(lower)),
  ])
  return new DirectoryStore(Object.fromEntries(calls), FOLDER, { epoch: () => 0 })
}

async function backUpTo(store: BackupStore, source: Source, options: Partial<FolderOptions> = {}) {
  const { faults } = await copied(
    source,
    await FolderTarget.open(store, { now: () => 0, tell() {}, ...options }),
  )
  assert.deepEqual(faults, [])
}

async function valuesIn(store: BackupStore, topic: string): Promise<string> {
  const backup = await FolderSource.open(store)
  let values = ''
  for (;;) {
    const [read] = await backup.read(
      [{ topic, partition: 0, offset: values.length, epoch: -1, origin: '' }],
      1,
    )
    if (read?.kind !== 'batches') return values
    values += read.batches
      .flatMap(recordsIn)
      .map(({ value }) => value)
      .join('')
  }
}

/** Writes the backup as releases before format 3 did. */
async function putFormat1(store: BackupStore, files: Record<string, OneTopic>): Promise<void> {
  const topics = []
  for (const [name, { batches, end, origin }] of Object.entries(files)) {
    const bytes = Buffer.concat(batches.map(batch => Buffer.from(batch).fill(0, 12, 16)))
    if (end > 0) await store.replaceFile(`${name}-0/${LOG}`, bytes)
    const saved = end === 0 ? [] : [{ base: 0, madeAt: 0, bytes: bytes.length, oldest: 1, newest: 1 }]
    const partitions = [{ start: 0, end, files: saved, lastAt: null }]
    topics.push({ name, origin, config: {}, replicationFactor: 1, partitions, copiedAt: 0 })
  }
  await store.replaceFile('copy.json', checkedBytes(1, { topics, groups: [], settings: [] }))
}

test('backup: keeps topics that differ in case apart on a disk that ignores case, also in its pages', async () => {
  const [store, topics] = [ignoringCase(new MemoryDisk()), twins()]
  for (const letter of 'bcdef') {
    topics.Orders.add([letter.toUpperCase()])
    topics.orders.add([letter])
    await backUpTo(store, sourceOf(topics), { fileBytes: 1, inlineFilesMax: 0, roundsMax: 0, pageFiles: 2 })
  }
  assert.deepEqual([await valuesIn(store, 'Orders'), await valuesIn(store, 'orders')], ['ABCDEF', 'abcdef'])
  assert.deepEqual((await (await FolderSource.open(store)).verify(() => {})).faults, [])
})

test('backup: no folder has a name that Windows takes for a device, or one of over 255 bytes', async () => {
  const long = 'x'.repeat(249)
  const names = ['con', 'con.scheduled', 'NUL.a.b', 'com1.x', 'console.x', long, long.toUpperCase()]
  const disk = new MemoryDisk()
  await backUpTo(
    storeOn(disk),
    sourceOf(Object.fromEntries(names.map((name, i) => [name, new OneTopic().add([`${i}`])]))),
  )
  assert.deepEqual(
    disk
      .list(FOLDER)
      .filter(name => name.endsWith('-0'))
      .sort(),
    [
      'NUL~.a.b-0',
      `${'X'.repeat(230)}~2-0`,
      'com1~.x-0',
      'con-0',
      'console.x-0',
      'con~.scheduled-0',
      `${long}-0`,
    ],
  )
  for (const [i, name] of names.entries()) assert.equal(await valuesIn(storeOn(disk), name), `${i}`)
})

test('a sound file of another topic fails --verify and a restore, and the next backup replaces it', async () => {
  const [disk, source] = [new MemoryDisk(), sourceOf(twins())]
  await backUp(source, disk)
  disk.put(`${FOLDER}/Orders-0/${LOG}`, disk.readFile(`${FOLDER}/orders~2-0/${LOG}`))
  const foreign = /Orders-0.0+\.log has other records than were written to it/
  assert.match((await verified(disk)).faults.join(), foreign)
  assert.match(
    (await backUp(await FolderSource.open(storeOn(disk)), new MemoryDisk())).faults.join(),
    foreign,
  )

  await backUpTo(storeOn(disk), source)
  assert.deepEqual([(await verified(disk)).faults, await valuesIn(storeOn(disk), 'Orders')], [[], 'A'])
})

test('--verify: notices the file of another topic that begins with the same batch, also in a page', async () => {
  const disk = new MemoryDisk()
  const topicOf = (values: string) => [...values].reduce((topic, value) => topic.add([value]), new OneTopic())
  const source = sourceOf({ one: topicOf('abc'), two: topicOf('axc') })
  const paged = { fileBytes: 100, inlineFilesMax: 0, roundsMax: 0 }
  await backUpTo(storeOn(disk), source, paged)
  disk.put(`${FOLDER}/one-0/${LOG}`, disk.readFile(`${FOLDER}/two-0/${LOG}`))
  assert.match((await verified(disk)).faults.join(), /other records .*offsets 0 to 1 of one-0 are lost/)
  await backUpTo(storeOn(disk), source, paged)
  assert.deepEqual([(await verified(disk)).faults, await valuesIn(storeOn(disk), 'one')], [[], 'abc'])
})

test('format 1: topics that differ in case keep their folders, and go on where the disk keeps case', async () => {
  const [disk, topics] = [new MemoryDisk(), twins()]
  await putFormat1(storeOn(disk), topics)
  topics.orders.add(['b'])
  await backUpTo(storeOn(disk), sourceOf(topics))
  assert.deepEqual(
    [await valuesIn(storeOn(disk), 'Orders'), await valuesIn(storeOn(disk), 'orders')],
    ['A', 'ab'],
  )
  assert.deepEqual([(await verified(disk)).faults, disk.exists(`${FOLDER}/orders~2-0`)], [[], false])
})

test('format 1: a topic without files gets a folder of its own before its first record', async () => {
  const store = ignoringCase(new MemoryDisk())
  await putFormat1(store, { Orders: new OneTopic(), orders: twins().orders })
  await backUpTo(store, sourceOf(twins()))
  assert.deepEqual([await valuesIn(store, 'Orders'), await valuesIn(store, 'orders')], ['A', 'a'])
})

test('format 1: topics that have shared a folder fail --verify, and are neither restored nor continued', async () => {
  const store = ignoringCase(new MemoryDisk())
  await putFormat1(store, { ...twins(), other: new OneTopic().add(['o']) })
  const backup = await FolderSource.open(store)
  const mixed = /Orders-0 and orders-0 are one folder on this disk, which ignores case/
  assert.match((await backup.verify(() => {})).faults.join(), mixed)
  const { topics, refused } = await backup.topics(() => true, [])
  assert.deepEqual([topics.map(({ name }) => name), refused.length], [['other'], 2])
  await assert.rejects(backUpTo(store, sourceOf(twins())), mixed)
})
