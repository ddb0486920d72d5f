import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SourceGroup, SourceShares } from '../../../../src/clients/copy/ends.ts'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { Later } from '../../../../src/clients/copy/patience.ts'
import {
  renamedGroupConfig,
  renamedTopicConfig,
  shareGroupName,
} from '../../../../src/clients/copy/renaming.ts'
import { DIRECT } from '../../../../src/shared/metadata/share-config.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, copied, folderOn, groupAt, OneTopic, storeOn } from './scene.ts'

const JOBS = { deliveries: 1, isDead: false, until: 0, key: 0, cause: 'released', reason: '' } as const

function shareGroup(share: Partial<SourceShares['partitions'][number]>, groupId = 'g'): SourceGroup {
  const partitions = [{ topic: 't', partition: 0, next: 0, jobs: [], ...share }]
  return {
    groupId,
    hasMembers: false,
    offsets: [],
    shares: { config: {}, topics: ['t'], partitions, notes: [] },
  }
}

function sourceWith(...groups: SourceGroup[]): OneTopic {
  const source = new OneTopic().add(['a', 'b', 'c']).add(['d', 'e', 'f'], { timestamp: 9 })
  source.offsets = groups
  return source
}

const savedIn = async (disk: MemoryDisk): Promise<SourceGroup[]> =>
  (await FolderSource.open(storeOn(disk))).groups()

test('copy of a share group: from Kafka it says how many finished records come again', async () => {
  const notesAt = async (lag: number) =>
    (await backUp(sourceWith(shareGroup({ next: 1, lag })), new MemoryDisk())).notes.join()
  assert.match(await notesAt(2), /group g: up to 3 finished records will be delivered again/)
  assert.match(await notesAt(-1), /finished records of t-0 may be delivered again/)
  assert.equal(await notesAt(5), '')
})

test('copy of a share group: it has met nothing beyond the end of the copy', async () => {
  const disk = new MemoryDisk()
  const jobs = [
    { ...JOBS, first: 2, count: 2 },
    { ...JOBS, first: 5, count: 1 },
  ]
  await backUp(sourceWith(shareGroup({ next: 6, jobs })), disk, { until: 5 })
  assert.deepEqual(await savedIn(disk), [shareGroup({ next: 3, jobs: [{ ...JOBS, first: 2, count: 1 }] })])
})

test('copy of a share group: that of a direct queue waits until its schedule is whole', async () => {
  const groupWith = (config: Record<string, string>): SourceGroup => {
    const group = shareGroup({ next: 6 }, 't')
    return { ...group, shares: { ...group.shares!, config } }
  }
  const copyTo = async (disk: MemoryDisk, group: SourceGroup, takesSchedule: boolean): Promise<string[]> => {
    const source = sourceWith(group)
    const {
      topics: [topic],
    } = await source.topics()
    source.topics = async () => ({ topics: [topic!, { ...topic!, name: 't.scheduled' }], refused: [] })
    const target = await folderOn(disk)
    const append = target.append.bind(target)
    target.append = (name, ...rest) =>
      name === 't' || takesSchedule ? append(name, ...rest) : Promise.reject(new Later('it has no leader'))
    return (await copied(source, target, { timeoutMs: 1_000 })).faults
  }
  const [direct, plain] = [groupWith({ [DIRECT]: 'true' }), groupWith({})]
  const [disk, other] = [new MemoryDisk(), new MemoryDisk()]

  assert.match((await copyTo(disk, direct, false)).join(), /^t\.scheduled-0 is not copied/)
  await copyTo(other, plain, false)
  assert.deepEqual([await savedIn(disk), await savedIn(other)], [[], [plain]])

  assert.deepEqual(await copyTo(disk, direct, true), [])
  assert.deepEqual(await savedIn(disk), [direct])
})

test('copy of a share group: --finish fails while its workers go on, or it has members', async () => {
  const source = sourceWith()
  let until = 0
  source.groups = async () => [
    shareGroup({ next: 1, jobs: [{ ...JOBS, first: 0, count: 1, until: ++until }] }),
  ]
  const finish = () => backUp(source, new MemoryDisk(), { mode: { kind: 'finish' } })
  await assert.rejects(finish(), /the share group g has changed at the source/)
  source.groups = async () => [{ ...shareGroup({}), hasMembers: true }]
  await assert.rejects(finish(), /group g has members at the source/)
})

test('copy of a share group: --group takes the group of its redrives along', async () => {
  const disk = new MemoryDisk()
  await backUp(sourceWith(...['g', '__redrive.g', 'h', '__redrive.h'].map(id => shareGroup({}, id))), disk, {
    groups: ['g'],
  })
  assert.deepEqual(
    (await savedIn(disk)).map(({ groupId }) => groupId),
    ['g', '__redrive.g'],
  )
})

test('copy of a share group: a backup has only the latest kind of group with an id', async () => {
  const disk = new MemoryDisk()
  for (const group of [groupAt(2), shareGroup({ next: 3 }), groupAt(4)]) {
    await backUp(sourceWith(group), disk)
    assert.deepEqual(await savedIn(disk), [group])
  }
})

test('--rename: configs follow the queue, and a renamed schedule never writes to a topic that keeps its name', () => {
  const [target, letters] = ['dmq.schedule.target', 'errors.deadletterqueue.topic.name']
  const both = new Map([
    ['q', 'then'],
    ['q.scheduled', 'then.scheduled'],
  ])
  assert.deepEqual(
    ['q', '__redrive.q', 'other'].map(id => shareGroupName(both, id)),
    ['then', '__redrive.then', 'other'],
  )
  assert.deepEqual(renamedTopicConfig(both, 'q.scheduled', { [target]: 'q' }), {
    config: { [target]: 'then' },
    notes: [],
  })
  assert.match(renamedGroupConfig(both, 'q', { [letters]: 'dlq.q' }).notes[0]!, /still go to dlq\.q/)

  const { config, notes } = renamedTopicConfig(new Map([['q.scheduled', 'old']]), 'q.scheduled', {
    [target]: 'q',
  })
  assert.deepEqual([config, notes.length], [{}, 1])
})
