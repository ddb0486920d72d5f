import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AppendsLost } from '../../../../src/clients/copy/ends.ts'
import type { BackupStore } from '../../../../src/clients/copy/folder/backup-store.ts'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { FolderTarget } from '../../../../src/clients/copy/folder/folder-target.ts'
import { checkedBytes } from '../../../../src/clients/copy/folder/manifest.ts'
import { stamp } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, copied, FOLDER, folderOn, hastyClock, OneTopic, saved, storeOn, verified } from './scene.ts'

/** Each batch gets a file, and files soon move into pages. */
const SMALL = { fileBytes: 1, inlineFilesMax: 2, roundsMax: 2, pageFiles: 3 }
const logOf = (base: number): string => `${FOLDER}/t-0/${`${base}`.padStart(20, '0')}.log`
const range = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, i) => `${from + i}:v${from + i}`)
const hasLists = (disk: MemoryDisk): boolean => disk.exists(`${FOLDER}/lists`)

async function backupOf(runs: number) {
  const [disk, source] = [new MemoryDisk(), new OneTopic()]
  for (let run = 0; run < runs; run++) {
    source.add([`v${run}`], { timestamp: 1_000 * run })
    assert.deepEqual((await backUp(source, disk, SMALL)).faults, [])
    assert.equal(hasLists(disk), run >= 3)
    assert.deepEqual((await saved(disk)).records, range(0, run + 1))
  }
  return { disk, source }
}

test('a backup goes from copy.json alone to lists, and is whole after each run', async () => {
  const { disk } = await backupOf(16)
  const { records, faults } = await verified(disk)
  assert.deepEqual([records, faults, disk.exists(`${FOLDER}/aside`)], [16, [], false])
})

test('damage of a file in a page, in a round, or at the end is found and fixed', async () => {
  const { disk, source } = await backupOf(14)
  for (const base of [1, 12, 13]) disk.damage(logOf(base), bytes => void bytes.fill(7, 30, 40))
  assert.equal((await verified(disk)).faults.length, 3)
  assert.deepEqual((await backUp(source, disk, SMALL)).faults, [])
  assert.deepEqual([(await verified(disk)).faults, (await saved(disk)).records], [[], range(0, 14)])
})

test('a damaged page has a spare, and the next backup writes it again; without both, backups go on', async () => {
  const { disk, source } = await backupOf(12)
  const page = 'lists/t-0/1.json'
  await storeOn(disk).remove(page)
  assert.match((await verified(disk)).notes.join(), /lists.t-0.1.json is damaged; its spare/)
  await backUp(source, disk, SMALL)
  assert.deepEqual((await verified(disk)).notes, [])
  for (const name of [page, `${page}.spare`]) await storeOn(disk).remove(name)
  assert.match((await verified(disk)).faults.join(), /1.json and its spare are missing/)
  const { faults, notes } = await backUp(source.add(['v12']), disk, { ...SMALL, roundsMax: 0 })
  assert.deepEqual(
    [faults, /older files are not checked/.test(notes.join()), disk.exists(logOf(12))],
    [[], true, true],
  )
})

test('--keep deletes files of pages and of rounds, and the pages that are empty then', async () => {
  const { disk, source } = await backupOf(14)
  for (const start of [4, 12, 13]) {
    const { notes } = await backUp(source, disk, {
      ...SMALL,
      keepMs: 1_000,
      deletesWhileAtSource: true,
      now: () => 1_000 * (start + 1),
    })
    assert.match(notes.join(), new RegExp(`--keep deletes the offsets? .*${start - 1} from`))
    assert.deepEqual((await saved(disk)).records, range(start, 14))
    assert.equal(disk.list(`${FOLDER}/t-0`).length, 14 - start)
  }
  assert.deepEqual(disk.list(`${FOLDER}/lists/t-0`), [])
})

test('--keep deletes all pages in the round in which newer files move into pages', async () => {
  const { disk, source } = await backupOf(10)
  for (const i of [10, 11, 12]) source.add([`v${i}`], { timestamp: 1_000 * i })
  await backUp(source, disk, {
    ...SMALL,
    roundsMax: 0,
    keepMs: 1_000,
    deletesWhileAtSource: true,
    now: () => 11_000,
  })
  assert.deepEqual((await saved(disk)).records, range(10, 13))
})

test('a run that is killed at any write of its bookkeeping leaves a backup that is whole, and goes on', async () => {
  for (let writes = 0, isKilled = true; isKilled; writes++) {
    const { disk, source } = await backupOf(8)
    for (const i of [8, 9, 10, 11, 12]) source.add([`v${i}`])
    const store = storeOn(disk)
    const replace = store.replaceFile.bind(store)
    let left = writes
    store.replaceFile = (name, bytes) =>
      left-- > 0 ? replace(name, bytes) : Promise.reject(new Error('killed'))
    const target = await FolderTarget.open(store, { ...SMALL, roundsMax: 0, now: () => 0, tell() {} })
    isKilled = await copied(source, target).then(
      () => false,
      () => true,
    )
    assert.deepEqual((await verified(disk)).faults, [])
    await backUp(source.add(['v13']), disk, SMALL)
    assert.deepEqual((await saved(disk)).records, range(0, 14))
  }
})

test('a backup stays whole however many rounds fail to write copy.json', async () => {
  const { disk } = await backupOf(4)
  const store = storeOn(disk)
  const target = await FolderTarget.open(store, { fileBytes: 1, now: () => 0, tell() {} })
  const replace = store.replaceFile.bind(store)
  store.replaceFile = (name, bytes) =>
    name === 'copy.json' ? Promise.reject(new Error('refused')) : replace(name, bytes)
  for (let at = 4; at < 150; at++) {
    await target.append('t', 'cluster/one', [{ partition: 0, at, start: 0, batches: [batchAt(at)] }])
    await assert.rejects(target.commit({}), /refused/)
  }
  assert.deepEqual((await saved(disk)).records, range(0, 4))
})

test('--timeout is for a time without progress: two outages far apart do not end a run', async () => {
  const [disk, source] = [new MemoryDisk(), new OneTopic()]
  for (let i = 0; i < 12; i++) source.add([`v${i}`])
  const target = await folderOn(disk)
  const commit = target.commit.bind(target)
  let commits = 0
  target.commit = state =>
    [1, 4].includes(++commits) ? Promise.reject(new AppendsLost('SlowDown')) : commit(state)
  const { faults } = await copied(source, target, {
    bytesPerSecond: 4,
    timeoutMs: 10_000,
    clock: hastyClock(),
  })
  assert.deepEqual([faults, commits > 4, (await saved(disk)).end], [[], true, 12])
})

const [PARTITIONS, PAGE_FILES, MINUTE_MS] = [100, 1_024, 60_000]

function batchAt(offset: number): Buffer {
  const batch = batchWith([{ key: null, value: Buffer.from(`${offset}`.padStart(7)) }], {
    timestamp: offset * MINUTE_MS,
  })
  stamp(batch, offset, 0)
  return batch
}

/** A backup of 100 partitions that have got one file each minute. What is older than the last file is made up when it is read. */
function madeUp(pages: number) {
  const [minutes, bytes] = [pages * PAGE_FILES, batchAt(0).length]
  const entry = (base: number) => [base, base * MINUTE_MS, bytes, base * MINUTE_MS, base * MINUTE_MS]
  const partitions = Array.from({ length: PARTITIONS }, () => ({
    start: 0,
    end: minutes + 1,
    files: [{ base: minutes, madeAt: 0, bytes, oldest: 0, newest: 0 }],
    lastAt: null,
    paged: { first: 0, last: pages - 1, bytes: minutes * bytes, oldest: 0, damaged: [] },
  }))
  const topic = {
    name: 't',
    origin: 'cluster/one',
    replicationFactor: 1,
    config: {},
    partitions,
    copiedAt: 0,
  }
  const written = new Map([
    ['copy.json', checkedBytes(2, { topics: [topic], groups: [], settings: [], rounds: { from: 0, to: 0 } })],
  ])
  const cost = { requests: 0, bytes: 0 }
  const counted = <T extends Buffer | null>(content: T): T => {
    cost.requests += 1
    cost.bytes += content?.length ?? 0
    return content
  }
  const contentOf = (name: string): Buffer | null => {
    const number = Number(/(\d+)\.(log|json)$/.exec(name)?.[1])
    if (name.endsWith('.log')) return number <= minutes ? batchAt(number) : null
    if (!name.startsWith('lists/t-') || number >= pages) return null
    const files = Array.from({ length: PAGE_FILES }, (_, i) => entry(number * PAGE_FILES + i))
    return checkedBytes(1, { number, end: (number + 1) * PAGE_FILES, files })
  }
  const store: BackupStore = {
    canAppend: () => false,
    locate: name => name,
    read: async (name, at, target) => (written.get(name) ?? contentOf(name))?.copy(target, 0, at) ?? null,
    append: async (name, _, batches) => void written.set(name, Buffer.concat(batches)),
    readFile: async name => counted(written.get(name) ?? contentOf(name)),
    replaceFile: async (name, content) => void written.set(name, counted(content)),
    async closeFile() {},
    async sync() {},
    list: () => assert.fail('it lists'),
    remove: () => assert.fail('it removes'),
  }
  return { store, cost, end: minutes + 1 }
}

test('after a year of 100 busy partitions rounds cost what they cost on the first day, and any offset is restored', async () => {
  const ROUNDS = 70
  async function follow(pages: number) {
    const { store, cost, end } = madeUp(pages)
    const target = await FolderTarget.open(store, { now: () => 0, tell() {} })
    for (let at = end; at < end + ROUNDS; at++) {
      const pieces = Array.from({ length: PARTITIONS }, (_, partition) => ({
        partition,
        at,
        start: 0,
        batches: [batchAt(at)],
      }))
      await target.append('t', 'cluster/one', pieces)
      await target.commit({})
    }
    return { store, cost, end: end + ROUNDS, spent: { ...cost } }
  }
  const [day, year] = [await follow(1), await follow(Math.ceil((365 * 1_440) / PAGE_FILES))]
  assert.equal(year.spent.requests, day.spent.requests)
  // Offsets and times have more digits by then.
  assert.ok(year.spent.bytes < 1.25 * day.spent.bytes, JSON.stringify([day.spent, year.spent]))

  const source = await FolderSource.open(year.store)
  const restored = async (partition: number, offset: number) => {
    const [read] = await source.read([{ topic: 't', partition, offset, epoch: -1, origin: '' }], 1_000)
    return read!.kind === 'batches'
      ? read!.batches.flatMap(recordsIn).map(({ value }) => Number(value))
      : read
  }
  for (const offset of [0, 1_023, 1_024, 300_000, 7]) assert.deepEqual(await restored(3, offset), [offset])
  const before = year.cost.requests
  for (let offset = year.end - 3_000; offset < year.end; offset++)
    assert.deepEqual(await restored(99, offset), [offset])
  assert.ok(year.cost.requests - before < 20)
})
