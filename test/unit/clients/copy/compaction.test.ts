import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { queueLogConfig } from '../../../../src/shared/metadata/schedule-topic.ts'
import { recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { keyOf } from '../../../../src/storage-node/jobs/log/job-keys.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, FOLDER, OneTopic, type Scene, saved, storeOn, verified } from './scene.ts'

const KEEP_MS = 10
const TOMBSTONE_MS = 100

/** A schedule whose cluster never compacts, and its backup. */
class Schedule {
  readonly source = Object.assign(new OneTopic(), {
    config: { ...queueLogConfig('jobs'), 'delete.retention.ms': `${TOMBSTONE_MS}` },
  })
  readonly disk = new MemoryDisk()
  now = 0

  write(records: Record<string, string | null>): this {
    const all = Object.entries(records).map(([key, value]) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
    }))
    this.source.addRecords(all, this.now)
    return this
  }

  /** The runs lie so close that none could have missed a tombstone. */
  async backUpUntil(time: number, scene: Scene = {}): Promise<string[]> {
    const notes: string[] = []
    while (this.now < time) {
      this.now = Math.min(time, this.now + TOMBSTONE_MS / 2)
      const run = await this.backUp(this.disk, scene)
      assert.deepEqual(run.faults, [])
      notes.push(...run.notes)
    }
    return notes
  }

  backUp(disk: MemoryDisk, scene: Scene = {}) {
    return backUp(this.source, disk, { keepMs: KEEP_MS, fileBytes: 1, now: () => this.now, ...scene })
  }
}

async function recordsOf(disk: MemoryDisk): Promise<string[]> {
  return (await saved(disk)).batches.flatMap(recordsIn).map(({ key, value }) => `${key}=${value}`)
}

function liveIn(batches: readonly Buffer[], until = Number.POSITIVE_INFINITY): Map<string, string> {
  const live = new Map<string, string>()
  for (const { key, value, offset, timestamp } of batches.flatMap(recordsIn)) {
    if (timestamp > until) break
    if (value === null) live.delete(`${key}`)
    else live.set(`${key}`, `${offset}:${value}`)
  }
  return live
}

async function restored(disk: MemoryDisk, scene: Scene = {}) {
  const target = new MemoryDisk()
  const { faults } = await backUp(await FolderSource.open(storeOn(disk)), target, scene)
  return { faults, target }
}

for (const [place, limits] of Object.entries({
  'copy.json': { fileBytes: 300 },
  'lists and pages': { inlineFilesMax: 0, roundsMax: 1, pageFiles: 2 },
}))
  test(`--keep: a busy schedule stays bounded, and has every live key at each time within --keep; files in ${place}`, async () => {
    const schedule = new Schedule().write({ waits: 'for ever' })
    const { disk, source } = schedule
    const sizes: number[] = []
    for (let job = 0; job < 90; job++) {
      schedule.write({ [`data ${job}`]: 'x'.repeat(100), [`status ${job}`]: 'waiting', counters: `${job}` })
      schedule.write({ [`status ${job}`]: 'active', [`data ${job - 2}`]: null, [`status ${job - 2}`]: null })
      await schedule.backUpUntil(schedule.now + 4, limits)
      const { batches } = await saved(disk)
      for (const until of [schedule.now - KEEP_MS, schedule.now])
        assert.deepEqual(liveIn(batches, until), liveIn(source.batches, until))
      const files = disk.list(`${FOLDER}/t-0`).map(name => disk.readFile(`${FOLDER}/t-0/${name}`))
      sizes.push(Buffer.concat(files).length)
    }
    assert.ok(Math.max(...sizes.slice(65)) < 1.1 * Math.max(...sizes.slice(35, 60)), `${sizes}`)
    assert.deepEqual([(await verified(disk)).faults, disk.exists(`${FOLDER}/aside`)], [[], false])
  })

test('--keep: a tombstone stays for delete.retention.ms more, and while the last snapshot has its key', async () => {
  const schedule = new Schedule().write({ early: '1', late: '1' }).write({ early: null })
  schedule
    .write({ [`${keyOf('snapshot')}`]: '{"from":3}' })
    .write({ late: null })
    .write({ last: '1' })
  const keys = async () => (await recordsOf(schedule.disk)).filter(one => !one.startsWith('\0'))
  await schedule.backUpUntil(KEEP_MS + TOMBSTONE_MS)
  assert.deepEqual(await keys(), ['early=null', 'late=null', 'last=1'])

  await schedule.write({ last: '2' }).backUpUntil(150)
  assert.deepEqual(await keys(), ['late=null', 'last=2'])
  await schedule.write({ [`${keyOf('snapshot')}`]: '{"from":7}' }).backUpUntil(200)
  assert.deepEqual(await keys(), ['last=2'])
})

test('--keep: a tombstone in the last file removes its job from the compacted ones', async () => {
  const schedule = new Schedule().write({ job: 'x'.repeat(400) }).write({ other: '1' })
  await schedule.backUpUntil(20, { fileBytes: 300 })
  await schedule.write({ job: null }).backUpUntil(40, { fileBytes: 300 })
  assert.deepEqual(await recordsOf(schedule.disk), ['other=1', 'job=null'])
})

test('--keep: compacts neither in a dry run, nor a compacted topic that is no schedule', async () => {
  const schedule = new Schedule().write({ a: '1' }).write({ a: '2' }).write({ a: '3' })
  await schedule.backUpUntil(20, { keepMs: undefined })
  const { notes } = await schedule.backUp(schedule.disk, { mode: { kind: 'dryRun' } })
  assert.match(notes.join(), /t-0: --keep would compact the records up to /)
  Object.assign(schedule.source, { config: { 'cleanup.policy': 'compact' } })
  await schedule.backUpUntil(40)
  assert.deepEqual(await recordsOf(schedule.disk), ['a=1', 'a=2', 'a=3'])
})

test('--until: is refused before the time up to which --keep has compacted, also from a copy of the backup', async () => {
  const schedule = new Schedule().write({ a: '1' })
  await schedule.backUpUntil(5)
  const notes = await schedule.write({ a: '2' }).write({ b: '1' }).backUpUntil(20)
  assert.match(notes.join(), /t-0: --keep compacts the records up to .*--until reaches back to that time/)
  for (const disk of [schedule.disk, (await restored(schedule.disk)).target]) {
    assert.match((await restored(disk, { until: 4 })).faults.join(), /--keep has compacted this schedule/)
    assert.deepEqual(await recordsOf((await restored(disk, { until: 5 })).target), ['a=2', 'b=1'])
  }
})

test('--keep: wherever power fails during a compaction, the backup has the live keys, and goes on', async () => {
  const schedule = new Schedule().write({ gone: '1', waits: '1' }).write({ moves: '1' }).write({ gone: null })
  await schedule.backUpUntil(100)
  await schedule.write({ moves: '2' }).write({ last: '1' }).backUpUntil(105)
  const { disk, source } = schedule
  const left: MemoryDisk[] = []
  disk.changed = () =>
    left.push(
      disk.killed(),
      disk.outage(() => 0),
    )
  await schedule.backUpUntil(130)
  assert.deepEqual(await recordsOf(disk), ['waits=1', 'moves=2', 'last=1'])
  for (const one of left)
    for (const _ of ['as it was left', 'after the next run']) {
      assert.deepEqual((await verified(one)).faults, [])
      assert.deepEqual(liveIn((await saved(one)).batches), liveIn(source.batches))
      assert.deepEqual((await schedule.backUp(one)).faults, [])
    }
})

test('a damaged compacted file is fetched again with all others, so no job comes back without its tombstone', async () => {
  const schedule = new Schedule()
    .write({ gone: '1', waits: '1' })
    .write({ gone: null, more: '1' })
    .write({ last: '1' })
  await schedule.backUpUntil(120)
  await schedule.write({ last: '2' }).backUpUntil(140)
  const { disk, source } = schedule
  assert.deepEqual(await recordsOf(disk), ['waits=1', 'more=1', 'last=2'])
  const [first] = disk
    .list(`${FOLDER}/t-0`)
    .filter(name => name.startsWith('compacted-'))
    .sort()
  disk.damage(`${FOLDER}/t-0/${first}`, bytes => void bytes.fill(7, 30, 40))
  assert.equal((await verified(disk)).faults.length, 1)

  assert.match(
    (await schedule.backUp(disk)).notes.join(),
    /compacted-.* is damaged. The offsets 0 to 4 are written again/,
  )
  assert.deepEqual(
    [(await verified(disk)).faults, liveIn((await saved(disk)).batches)],
    [[], liveIn(source.batches)],
  )
})

test('a purge at the source also takes the jobs out of the compacted files', async () => {
  const schedule = new Schedule().write({ purged: '1' }).write({ too: '1' })
  await schedule.backUpUntil(20)
  schedule.source.start = schedule.source.end
  await schedule.write({ after: '1' }).backUpUntil(21)
  assert.deepEqual(
    [await recordsOf(schedule.disk), (await verified(schedule.disk)).faults],
    [['after=1'], []],
  )
})
