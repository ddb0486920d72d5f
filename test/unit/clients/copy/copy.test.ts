import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, normalize } from 'node:path'
import { test } from 'node:test'
import { finish } from '../../../../src/clients/copy/finish.ts'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { FolderTarget } from '../../../../src/clients/copy/folder/folder-target.ts'
import { readLoginSettings } from '../../../../src/clients/copy/kafka/login-settings.ts'
import { configFor, retentionLoss } from '../../../../src/clients/copy/topic-plan.ts'
import { wholeBatches } from '../../../../src/shared/protocol/kafka/fetched-batches.ts'
import { headerOf, isTransactional } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, copied, FOLDER, OneTopic, saved, storeOn, verified } from './scene.ts'

const DAY_MS = 86_400_000
const group = (offset: number) => [
  { groupId: 'g', hasMembers: false, offsets: [{ topic: 't', partition: 0, offset, metadata: 'm' }] },
]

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
  await assert.rejects(finish(copy), /t-0 has an open transaction at the source/)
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
      assert.ok(told.startsWith(normalize(path)), `byte ${at} of ${path}: ${told}`)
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
        deletesWhileAtSource: true,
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
    (await backUp(source, disk, { now: () => days * DAY_MS, groups: null })).notes.join()
  assert.deepEqual([await notesAt(0), await notesAt(1)], ['', ''])
  assert.match(await notesAt(3), /keys that were deleted since may live on/)
})

test('a folder with other files, and a backup of a later format, are refused', async () => {
  const disk = new MemoryDisk()
  disk.makeFolder(FOLDER)
  disk.replaceFile(`${FOLDER}/notes.txt`, Buffer.from('mine'))
  await assert.rejects(backUp(new OneTopic(), disk), /has notes.txt, and no copy.json/)
  disk.replaceFile(`${FOLDER}/copy.json`, Buffer.from('{"format":4}'))
  await assert.rejects(backUp(new OneTopic(), disk), /has format 4/)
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
  assert.throws(() => read(''), /it has no setting/)
  const saved = [
    '# C:\\',
    'security.protocol SASL_SSL',
    'sasl.mechanism=PLAIN',
    'sasl.jaas.config=x required username\\=a password\\="b\\=\\\\"\\u00e9";',
  ]
  assert.deepEqual(read(saved.join('\n')).sasl, { ...expected.sasl, password: 'b="é' })
  assert.equal(
    read('security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.password=a\\n\\\nsasl.username=a').sasl!
      .password,
    'a\\n\\',
  )
  assert.throws(
    () => read('security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI'),
    /GSSAPI; expected one of PLAIN/,
  )
})

test('records that an older manifest does not know are set aside, and not destroyed', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  const files = asyncDisk(disk)
  await backUp(source, disk)
  const older = (await files.readFile(`${FOLDER}/copy.json`))!
  for (const value of 'bcdef') source.add([value])
  await backUp(source, disk)
  await files.replaceFile(`${FOLDER}/copy.json`, older)
  assert.match(
    (await backUp(Object.assign(source, { start: 6 }), disk)).faults.join(),
    /deleted the offsets 1 to 5/,
  )
  const aside = `${FOLDER}/aside/0/t-0`
  const kept = await Promise.all((await files.list(aside)).map(name => files.readFile(`${aside}/${name}`)))
  assert.deepEqual(
    kept
      .flatMap(bytes => [...wholeBatches(bytes!)].flatMap(recordsIn))
      .map(({ value }) => `${value}`)
      .sort(),
    [...'bcdef'],
  )
})

test('another cluster changes nothing of a backup, with topics or without', async () => {
  const disk = new MemoryDisk()
  await backUp(Object.assign(new OneTopic().add(['a']), { settings: async () => ['dmq acl add'] }), disk)
  await assert.rejects(
    backUp(Object.assign(new OneTopic(), { origin: 'other/one' }), disk),
    /backup of another cluster/,
  )
  await backUp(Object.assign(new OneTopic(), { topics: async () => ({ topics: [], refused: [] }) }), disk)
  assert.equal(`${await asyncDisk(disk).readFile(`${FOLDER}/settings.sh`)}`, 'dmq acl add\n')
})

test('a name that is wrong or taken, a group that is not found, and a copy that is beyond its time are refused', async () => {
  const source = new OneTopic().add(['a']).add(['b'], { timestamp: 9 })
  const [topic] = (await source.topics()).topics
  const two = Object.assign(new OneTopic(), {
    topics: async () => ({ topics: [topic!, { ...topic!, name: 'u' }], refused: [] }),
  })
  await assert.rejects(
    backUp(two, new MemoryDisk(), { renamed: new Map([['t', 'u']]) }),
    /both would have one name/,
  )
  await assert.rejects(
    backUp(source, new MemoryDisk(), { renamed: new Map([['x', 'u']]) }),
    /no topic x is copied/,
  )

  const disk = new MemoryDisk()
  assert.match((await backUp(source, disk)).notes.join(), /no group is copied/)
  assert.deepEqual((await backUp(source, disk, { groups: null })).notes, [])
  await assert.rejects(
    backUp(source, disk, { groups: ['biling'], mode: { kind: 'finish' } }),
    /no topic is opened: --group biling/,
  )
  assert.match((await backUp(source, disk, { until: 5 })).faults.join(), /later records than --until allows/)
  assert.deepEqual((await backUp(source, disk, { until: 9 })).faults, [])
})

test('records that came and went while the copy of their partition was empty are missed', async () => {
  const [source, disk] = [new OneTopic(), new MemoryDisk()]
  const { copy: following } = await backUp(source, new MemoryDisk())
  await backUp(source, disk)
  Object.assign(source.add(['a']).add(['b']), { start: 1 })
  await following.plan()
  for (const { faults } of [following, await backUp(source, disk)])
    assert.match(faults.join(), /deleted the offsets 0 to 0/)
})

test('a first backup that has not got to its end is not called whole', async () => {
  const [source, disk] = [new OneTopic().add(['a']).add(['b']), new MemoryDisk()]
  const faults = async () => (await verified(disk)).faults.join()
  await assert.rejects(
    backUp(
      Object.assign(new OneTopic().add(['a']), { read: () => Promise.reject(new Error('killed')) }),
      disk,
    ),
  )
  assert.match(await faults(), /has no topic/)
  await backUp(
    Object.assign(new OneTopic().add(['a']), { read: async () => [{ kind: 'failed', why: 'no right' }] }),
    disk,
  )
  assert.match(await faults(), /t: no run of the backup has got to its end/)
  await backUp(source, disk)
  assert.equal(await faults(), '')
})

test('backup store: one that has closed a file gets a new one', async () => {
  const [source, disk] = [new OneTopic(), new MemoryDisk()]
  for (const value of 'ab') {
    // As in a bucket, only the run that has begun a file can add to it.
    const closed = disk.exists(`${FOLDER}/t-0`) ? disk.list(`${FOLDER}/t-0`).map(name => `t-0/${name}`) : []
    const store = Object.assign(storeOn(disk), { canAppend: (name: string) => !closed.includes(name) })
    await copied(
      source.add([value]).add([value]),
      await FolderTarget.open(store, { now: () => 0, tell: () => {} }),
    )
  }
  assert.deepEqual(disk.list(`${FOLDER}/t-0`).map(Number.parseFloat), [0, 2])
  assert.deepEqual((await saved(disk)).records, ['0:a', '1:a', '2:b', '3:b'])
})

test('the last record of a backup is read again without its whole file, and keeps no more memory than its batch', async t => {
  const [source, disk] = [new OneTopic(), new MemoryDisk()]
  for (let i = 0; i < 20; i++) source.add(['x'.repeat(10_000)])
  await backUp(source, disk, { fileBytes: 2 ** 30 })
  const store = storeOn(disk)
  const backup = await FolderSource.open(store)
  async function batchesFrom(offset: number) {
    const [read] = await backup.read([{ topic: 't', partition: 0, offset, epoch: -1, origin: '' }], 2 ** 20)
    return read?.kind === 'batches' ? read.batches : assert.fail()
  }

  const [scanned] = await batchesFrom(19)
  assert.ok(scanned!.buffer.byteLength < 100_000)
  await batchesFrom(0)
  const reads = t.mock.method(store, 'read')
  assert.deepEqual(await batchesFrom(19), [scanned])
  assert.deepEqual(
    reads.mock.calls.map(call => call.arguments[2].length),
    [scanned!.length],
  )
})
