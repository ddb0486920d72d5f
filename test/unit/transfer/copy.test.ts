import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { headerOf, isTransactional } from '../../../src/protocol/kafka/record-batch.ts'
import { FolderSource } from '../../../src/transfer/folder/folder-source.ts'
import { readLoginSettings } from '../../../src/transfer/kafka/login-settings.ts'
import { configFor, retentionLoss } from '../../../src/transfer/topic-plan.ts'
import { asyncDisk } from '../io/async-memory-disk.ts'
import { MemoryDisk } from '../io/memory-disk.ts'
import { backUp, FOLDER, OneTopic, saved } from './scene.ts'

const DAY_MS = 86_400_000
const group = (offset: number) => [
  { groupId: 'g', hasMembers: false, offsets: [{ topic: 't', partition: 0, offset, metadata: 'm' }] },
]
const verified = async (disk: MemoryDisk) => (await FolderSource.open(asyncDisk(disk), FOLDER)).verify()

test('of transactions that interleave only committed records arrive, without their producers, though each read ends before the marker', async () => {
  const source = new OneTopic()
    .add(['a'], { producerId: 1 })
    .add(['x'], { producerId: 2 })
    .add(['b'], { producerId: 1 })
    .mark(2, false)
    .mark(1, true)
    .add(['c'])
  source.aborted = [{ producerId: 2, firstOffset: 1 }]
  const disk = new MemoryDisk()
  await backUp(source, disk)
  const { records, end, batches } = await saved(disk)
  assert.deepEqual([records, end], [['0:a', '2:b', '5:c'], 6])
  for (const batch of batches)
    assert.deepEqual(
      [headerOf(batch).producerId, headerOf(batch).baseSequence, isTransactional(batch)],
      [-1, -1, false],
    )
})

test('a hole of more than 2^31 offsets gets several batches, and no file has more offsets than Kafka can index', async () => {
  const source = new OneTopic().add(['a'])
  source.end += 2 ** 32
  const disk = new MemoryDisk()
  await backUp(source.add(['b']), disk, { fileBytes: 2 ** 30 })
  const { records, batches } = await saved(disk)
  assert.deepEqual([records, batches.length], [['0:a', `${2 ** 32 + 1}:b`], 5])
  assert.deepEqual(
    disk.list(`${FOLDER}/t-0`).map(name => Number.parseInt(name, 10)),
    [0, 1, 2 ** 31, 2 ** 32 - 1],
  )
})

test('a log that begins in the middle of a batch is copied from there', async () => {
  const source = new OneTopic()
  source.end = 4_999_999
  source.add(['before', 'first']).start = 5_000_000
  const disk = new MemoryDisk()
  await backUp(source, disk)
  const { start, records } = await saved(disk)
  assert.deepEqual([start, records], [5_000_000, ['5000000:first']])
})

test('the copy waits before an open transaction and names it, sets a group back to its end, and does not finish', async () => {
  const source = new OneTopic().add(['a']).add(['open'], { producerId: 1 }).add(['b'])
  Object.assign(source, { stable: 1, offsets: group(3) })
  const disk = new MemoryDisk()
  const { notes, copy } = await backUp(source, disk)
  assert.deepEqual([(await saved(disk)).records, (await saved(disk)).groups], [['0:a'], group(1)])
  assert.match(notes.join(), /t-0: a transaction is open/)
  await assert.rejects(copy.finish(), /t-0 has an open transaction at the source/)
  source.mark(1, true).stable = null
  await assert.rejects(copy.finish(), /t-0 still grows/)
})

test('a source that has lost its tail, replaced it, overtaken the copy, or is another topic, stops the copy and leaves it as it is', async () => {
  const changes: [RegExp, (source: OneTopic) => OneTopic][] = [
    [/lost or replaced .* from offset 1/, () => new OneTopic().add(['a'])],
    [/lost or replaced .* from offset 1/, () => new OneTopic().add(['a']).add(['other']).add(['c'])],
    [
      /deleted the offsets 2 to 2 .*--skip-lost/,
      source => Object.assign(source.add(['c']).add(['d']), { start: 3 }),
    ],
    [/copy of another topic/, source => Object.assign(source.add(['c']), { origin: 'cluster/two' })],
  ]
  for (const [message, change] of changes) {
    const [source, disk] = [new OneTopic().add(['a']).add(['b']), new MemoryDisk()]
    await backUp(source, disk)
    const changed = change(source)
    assert.match((await backUp(changed, disk)).faults.join(), message)
    assert.deepEqual((await saved(disk)).records, ['0:a', '1:b'])
    if (changed.start === 0) continue
    assert.deepEqual((await backUp(changed, disk, { skipsLost: true })).faults, [])
    assert.deepEqual((await saved(disk)).records, ['0:a', '1:b', '3:d'])
  }
})

test('a batch of an old format, or a damaged one, stops its partition after what came before', async () => {
  for (const [at, value, message] of [
    [16, 1, /format from before/],
    [62, 255, /offset 1 is damaged/],
  ] as const) {
    const [source, disk] = [new OneTopic().add(['a']).add(['b']), new MemoryDisk()]
    source.batches[1]![at] = value
    assert.match((await backUp(source, disk)).faults.join(), message)
    assert.deepEqual((await saved(disk)).records, ['0:a'])
  }
})

test('a copy up to a time ends before the first later batch', async () => {
  const source = new OneTopic()
    .add(['a'], { timestamp: 10 })
    .add(['b'], { timestamp: 11 })
    .add(['c'], { timestamp: 9 })
  source.offsets = group(3)
  const disk = new MemoryDisk()
  await backUp(source, disk, { until: 10 })
  const { records, groups } = await saved(disk)
  assert.deepEqual([records, groups], [['0:a'], group(1)])
})

test('wherever power fails during a backup, the one before or the new one is whole, and the next run completes it', async () => {
  const [source, disk] = [new OneTopic(), new MemoryDisk()]
  let outages = 0
  for (const run of [1, 2]) {
    const before = run === 1 ? [] : (await saved(disk)).records
    for (let i = 0; i < 7; i++) source.add([`${run}.${i}`])
    const left: MemoryDisk[] = []
    disk.changed = () =>
      left.push(
        disk.killed(),
        disk.outage(() => 0),
        disk.outage((change, versions) => (change + left.length) % versions),
      )
    await backUp(source, disk)
    disk.changed = () => {}
    const all = (await saved(disk)).records
    assert.deepEqual((await saved(disk.outage(() => 0))).records, all)
    for (const one of left) {
      outages += 1
      if (run === 2 || one.exists(`${FOLDER}/copy.json`)) {
        const { records } = await saved(one)
        assert.deepEqual(records, records.length === all.length ? all : before)
      }
      assert.deepEqual([(await backUp(source, one)).faults, (await saved(one)).records], [[], all])
    }
  }
  assert.ok(outages > 50, `${outages}`)
})

test('a flipped bit anywhere in a backup is found, and its file is named', async () => {
  const disk = new MemoryDisk()
  await backUp(new OneTopic().add(['a']).add(['b', 'c']), disk)
  assert.deepEqual((await verified(disk)).records, 3)
  for (const path of [`${FOLDER}/t-0/${'0'.repeat(20)}.log`, `${FOLDER}/copy.json`])
    for (let at = 0; at < disk.readFile(path).length; at++) {
      const flipped = disk.killed()
      flipped.damage(path, bytes => void bytes.writeUInt8(bytes[at]! ^ (1 << (at % 8)), at))
      const told = await verified(flipped).then(
        ({ faults }) => faults.join(),
        error => error.message,
      )
      assert.ok(told.startsWith(path), `byte ${at} of ${path}: ${told}`)
    }
})

test('closed files never change; only a time to keep deletes old ones, and none of a compacted topic', async () => {
  for (const [policy, keepMs, first] of [
    ['delete', undefined, 0],
    ['delete', 2 * DAY_MS, 2],
    ['compact,delete', 1, 0],
  ] as const) {
    const [source, disk] = [new OneTopic(), new MemoryDisk()]
    source.config = { 'cleanup.policy': policy }
    const sizes = new Map<string, number>()
    for (let day = 0; day < 5; day++) {
      await backUp(source.add([`${day}`], { timestamp: day * DAY_MS }), disk, {
        now: () => day * DAY_MS,
        keepMs,
      })
      for (const name of disk.list(`${FOLDER}/t-0`)) {
        const { length } = disk.readFile(`${FOLDER}/t-0/${name}`)
        assert.equal(length, sizes.get(name) ?? length)
        sizes.set(name, length)
      }
    }
    assert.deepEqual([(await saved(disk)).start, disk.list(`${FOLDER}/t-0`).length], [first, 5 - first])
  }
})

test('a compacted topic that was not backed up for longer than its tombstones last gets a warning', async () => {
  const [source, disk] = [
    Object.assign(new OneTopic().add(['a']), { config: { 'cleanup.policy': 'compact' } }),
    new MemoryDisk(),
  ]
  const notesAt = async (days: number) =>
    (await backUp(source, disk, { now: () => days * DAY_MS })).notes.join()
  assert.deepEqual([await notesAt(0), await notesAt(1)], ['', ''])
  assert.match(await notesAt(3), /keys that were deleted since may live on/)
})

test('a folder with other files, and a backup of a later format, are refused', async () => {
  const disk = new MemoryDisk()
  disk.makeFolder(FOLDER)
  disk.replaceFile(`${FOLDER}/notes.txt`, Buffer.from('mine'))
  await assert.rejects(backUp(new OneTopic(), disk), /has notes.txt, and no copy.json/)
  disk.replaceFile(`${FOLDER}/copy.json`, Buffer.from('{"format":2}'))
  await assert.rejects(backUp(new OneTopic(), disk), /has format 2/)
})

test('configs that DMQ lacks are named and left out, and retention that would delete at once is found', () => {
  const { config, notes } = configFor({
    'message.format.version': '2.8',
    'message.timestamp.type': 'LogAppendTime',
    'leader.replication.throttled.replicas': '0:1',
  })
  assert.deepEqual([config, notes.length], [{ 'message.timestamp.type': 'LogAppendTime' }, 2])
  const lossOf = (given: Record<string, string>) =>
    retentionLoss(given, { config: {}, oldest: 0, bytes: 10 }, 8 * DAY_MS)
  assert.match(lossOf({})!, /oldest record is from 1970/)
  assert.match(lossOf({ 'retention.ms': '-1', 'retention.bytes': '9' })!, /retention.bytes/)
  assert.deepEqual([lossOf({ 'retention.ms': '-1' }), lossOf({ 'cleanup.policy': 'compact' })], [null, null])
})

test("the login at a source is read from a client's properties, as Java or librdkafka has them", t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-login-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const read = (text: string, password?: string) => {
    writeFileSync(join(folder, 'p'), text)
    return readLoginSettings(join(folder, 'p'), password)
  }
  const expected = { tls: {}, sasl: { mechanism: 'PLAIN', username: 'a', password: 'b=c' } }
  assert.deepEqual(
    read(
      '\ufeff# ours\r\nsecurity.protocol = sasl_ssl\r\nsasl.mechanism: PLAIN\r\nsasl.jaas.config=x.PlainLoginModule required \\\r\n  username="a" \\\r\n  password="b=c";',
    ),
    expected,
  )
  assert.deepEqual(
    read('security.protocol=SASL_SSL\nsasl.mechanisms=plain\nsasl.username=a\n#sasl.password=old', 'b=c'),
    expected,
  )
  assert.throws(
    () => read('security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI'),
    /GSSAPI; expected one of PLAIN/,
  )
})
