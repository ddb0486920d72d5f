import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FatalError } from 'dmq-wire/base/errors'
import { GroupsIncomplete, type Source } from '../../../../src/clients/copy/ends.ts'
import { Later } from '../../../../src/clients/copy/patience.ts'
import { sleep } from '../../../../src/shared/io/clock.ts'
import { failOnce, MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, groupAt, hastyClock, OneTopic, saved } from './scene.ts'

const TIMEOUT_MS = 5_000
const OUTAGE_MS = 20_000
const END_MS = 40_000

/** Follows for a while. `onTime` is called with the time, about once a second. */
function followed(source: Source, disk: MemoryDisk, onTime: (now: number) => void) {
  const ending = new AbortController()
  const clock = hastyClock(undefined, now => (now >= END_MS ? ending.abort() : onTime(now)))
  return backUp(source, disk, {
    clock,
    timeoutMs: TIMEOUT_MS,
    mode: { kind: 'follow', signal: ending.signal },
  })
}

test('--follow: copies records and other groups while a coordinator loads, and says so', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  source.groups = () => Promise.reject(new GroupsIncomplete('COORDINATOR_LOAD_IN_PROGRESS', [groupAt(1)]))
  let meanwhile: MemoryDisk | undefined
  const { faults, notes } = await followed(source, disk, now => {
    if (now < OUTAGE_MS) return
    meanwhile ??= disk.killed()
    source.groups = async () => [groupAt(1), groupAt(1, 'late')]
  })
  assert.partialDeepStrictEqual(await saved(meanwhile!), { records: ['0:a'], groups: [groupAt(1)] })
  assert.deepEqual([faults, (await saved(disk)).groups.length], [[], 2])
  assert.deepEqual(notes, [
    'not all groups are read: COORDINATOR_LOAD_IN_PROGRESS (tried for 5000 ms). It goes on trying',
    'this is over: not all groups are read',
  ])
})

test('--follow: outlasts a source that is down from the start, and one that refuses it later', async () => {
  for (const [from, error] of [
    [0, new Later('no answer')],
    [2_000, new FatalError('the login has failed')],
  ] as const) {
    const [source, disk] = [
      Object.assign(new OneTopic().add(['a']), { offsets: [groupAt(1)] }),
      new MemoryDisk(),
    ]
    let time = 0
    const topics = source.topics.bind(source)
    source.topics = () => (time >= from && time < OUTAGE_MS ? Promise.reject(error) : topics())
    const { faults, notes } = await followed(source, disk, now => {
      time = now
      if (now > OUTAGE_MS && source.end === 1) source.add(['b'])
    })
    assert.deepEqual([faults, (await saved(disk)).records], [[], ['0:a', '1:b']])
    assert.deepEqual(notes, [
      `nothing is copied: ${error.message} (tried for 5000 ms). It goes on trying`,
      'this is over: nothing is copied',
    ])
  }
})

test('--follow: ends at once if its first round is refused', async () => {
  const source = Object.assign(new OneTopic(), {
    topics: () => Promise.reject(new FatalError('wrong password')),
  })
  await assert.rejects(
    followed(source, new MemoryDisk(), () => {}),
    /wrong password/,
  )
})

test('--follow: outlasts a disk that fails a write or a sync', async () => {
  for (const kind of ['write', 'sync']) {
    const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
    const { faults } = await followed(source, disk, () => {
      if (source.end > 1) return
      source.add(['b'])
      disk.fault = failOnce(kind, 1, 'ENOSPC')
    })
    assert.deepEqual([faults, (await saved(disk.outage(() => 0))).records], [[], ['0:a', '1:b']], kind)
  }
})

test('--follow: takes up a topic again that the source did not show for a moment', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  const topics = source.topics.bind(source)
  const { faults } = await followed(source, disk, now => {
    source.topics = now < OUTAGE_MS ? async () => ({ topics: [], refused: [] }) : topics
    if (source.end === 1) source.add(['b'])
  })
  assert.deepEqual([faults, (await saved(disk)).records], [[], ['0:a', '1:b']])
})

test('--follow: a partition that has failed once does not wait for the end of a long round', async () => {
  const [source, ending, clock] = [new OneTopic(), new AbortController(), hastyClock()]
  for (let i = 0; i < 100; i++) source.add(['a'])
  const [topic] = (await source.topics()).topics
  source.topics = async () => ({ topics: [topic!, { ...topic!, name: 'u' }], refused: [] })
  const read = source.read.bind(source)
  const triedAt: number[] = []
  source.read = async wanted => {
    if (wanted[0]!.topic === 't') return sleep(clock, 1_000).then(() => read(wanted))
    if (triedAt.push(clock.monotonic()) === 2) ending.abort()
    return [{ kind: 'later', why: 'the leader has changed' }]
  }
  await backUp(source, new MemoryDisk(), { clock, mode: { kind: 'follow', signal: ending.signal } })
  assert.ok(triedAt[1]! < 40_000, `${triedAt}`)
})

test('a single run: a leader that hangs for a whole timeout leaves time to ask its successor', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  const clock = hastyClock()
  const read = source.read.bind(source)
  source.read = () => {
    source.read = read
    return new Promise((_, fail) => clock.timer(TIMEOUT_MS, () => fail(new Later('it is silent'))))
  }
  assert.deepEqual((await backUp(source, disk, { clock, timeoutMs: TIMEOUT_MS })).faults, [])
  assert.deepEqual((await saved(disk)).records, ['0:a'])
})

test('a single run: saves the records though groups cannot be read, and fails', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  source.groups = () => Promise.reject(new GroupsIncomplete('no coordinator', []))
  const { faults } = await backUp(source, disk, { timeoutMs: TIMEOUT_MS })
  assert.deepEqual(faults, ['not all groups are read: no coordinator (tried for 5000 ms)'])
  assert.deepEqual((await saved(disk)).records, ['0:a'])
})
