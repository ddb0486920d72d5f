import assert from 'node:assert/strict'
import { test } from 'node:test'
import { diskUsedPercent } from '../../../../src/metadata-node/insight/figures/disk-use.ts'
import { GroupLags } from '../../../../src/metadata-node/insight/figures/group-lags.ts'
import { sortedPage } from '../../../../src/metadata-node/insight/figures/listing.ts'
import { type CommittedAt, NO_ROUND } from '../../../../src/metadata-node/insight/figures/round.ts'
import { TimeTally } from '../../../../src/metadata-node/insight/figures/time-tally.ts'
import { TopicTally } from '../../../../src/metadata-node/insight/figures/topic-tally.ts'
import { DAY, Trends } from '../../../../src/metadata-node/insight/figures/trends.ts'
import { spaceIn } from '../../../../src/shared/io/disk-space.ts'
import { FakeClock } from '../consensus/fake-clock.ts'
import { HistoryMachine } from '../controller/history-machine.ts'

function done<T>(steps: Generator<void, T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}

test('a page is that of the whole sorted list, with unknown values last', () => {
  const items = Array.from({ length: 12_000 }, (_, i) => i)
  const keyOf = (i: number) => (i % 7 === 0 ? undefined : i % 5 === 0 ? null : (i * 7_919) % 1_000)
  const kept = items.filter(i => keyOf(i) !== undefined)
  for (const sign of [1, -1]) {
    const all = [
      ...kept.filter(i => keyOf(i) !== null).sort((a, b) => sign * (keyOf(a)! - keyOf(b)!)),
      ...kept.filter(i => keyOf(i) === null),
    ]
    for (const skip of [0, 8_200, 20_000])
      assert.deepEqual(done(sortedPage(items, keyOf, { descending: sign < 0, skip })), {
        total: kept.length,
        page: all.slice(skip, skip + 100),
      })
  }
})

test('a rate survives the restart of a broker and the move of a leader; a topic with a silent leader is not known', () => {
  const { image } = new HistoryMachine().withBrokers(1, 2).withTopic('orders', [
    [1, 2],
    [2, 1],
  ])
  const { id } = image.topic('orders')!
  const tally = new TopicTally()
  const report = (brokerId: number, led: number, written: number) => ({
    brokerId,
    led: {
      bytes: 10,
      topics:
        led === 0
          ? []
          : [{ topic: 'orders', led, bytes: 5 * led, records: led, written, lastRecordAt: brokerId }],
    },
  })
  const round = (seconds: number, ...reports: any[]) => done(tally.add(image, reports, 1_000 * seconds))

  assert.deepEqual(round(0, report(1, 1, 500), report(2, 1, 700)).topics.get(id), {
    written: 0,
    readBytes: 0,
    rate: null,
    bytes: 10,
    records: 2,
    lastRecordAt: 2,
  })
  assert.equal(round(10, report(1, 1, 600), report(2, 1, 800)).topics.get(id)!.rate, 20)
  const silent = round(20, report(1, 1, 600), { brokerId: 2, led: null })
  assert.deepEqual([silent.topics.size, silent.cluster.bytes], [0, 20])
  assert.equal(round(30, report(1, 2, 650), report(2, 0, 0)).cluster.written, 250)
  assert.equal(round(40, report(1, 1, 0), report(2, 1, 810)).cluster.written, 260)
  assert.equal(round(50, report(1, 1, 5), report(2, 1, 810)).cluster.written, 265)
})

test('trends keep an hour in points of 15 s, however often there is a round', () => {
  const trends = new Trends()
  for (let second = 0; second <= 9_000; second += second < 8_000 ? 15 : 1) {
    const groups = [
      {
        name: 'g',
        state: 'Stable',
        members: 1,
        topics: [],
        committedAt: null,
        lag: 20_000 - 2 * second,
        lagMs: 1,
        byTopic: [],
      },
    ]
    const topics = new Map([
      ['quiet', { written: 0, readBytes: 0, rate: 0, bytes: 7, records: 1, lastRecordAt: null }],
    ])
    trends.add({
      ...NO_ROUND,
      time: 1_000 * second,
      cluster: { written: 3 * second, readBytes: 0, rate: 3, bytes: second },
      groups,
      topics,
    })
  }
  const { times, rate, bytes } = trends.ofNode('cluster')
  assert.deepEqual([times.length, times.at(-1)], [242, 9_000_000])
  assert.deepEqual(
    bytes,
    times.map(time => time / 1_000),
  )
  assert.deepEqual(new Set(rate!.slice(1)), new Set([3]))
  assert.equal(trends.lagRate('g'), -2)
  assert.deepEqual(new Set(trends.ofTopic('quiet').bytes), new Set([7]))
  assert.deepEqual(new Set(trends.ofTopic('unknown').bytes), new Set([null]))
})

test('lag leaves out the end of a transaction, is unknown without a leader, and costs no read while a group stands still', async () => {
  const clock = new FakeClock()
  const reads: number[] = []
  const positions = async (wanted: readonly any[]) => {
    reads.push(...wanted.flatMap(({ offset }) => offset ?? []))
    return wanted
      .filter(({ partition }) => partition < 2)
      .map(one => ({
        ...one,
        start: 0,
        end: 10,
        ...(one.offset === 9 ? { ageMs: 0, lag: 0 } : { ageMs: 5_000, lag: 10 - one.offset }),
      }))
  }
  const lags = new GroupLags({ clock, storage: { positions } as any, hasTransactions: () => true })
  const groups = [
    [4, 9],
    [10, 10],
    [0, 0, 0],
  ].map((offsets, i) => ({
    groupId: `g${i}`,
    state: 'Empty',
    members: 0,
    topics: ['t'],
    committedAt: null,
    offsets: offsets.map((offset, partition) => ({ topic: 't', partition, offset })),
  }))
  const look = async () => (await lags.of(groups)).map(({ lag, lagMs }) => [lag, lagMs])
  assert.deepEqual(await look(), [
    [6, 5_000],
    [0, 0],
    [null, null],
  ])
  await clock.pass(1_000)
  assert.deepEqual((await look())[0], [6, 6_000])
  assert.deepEqual(reads, [4, 9, 0, 0])
})

test('lag: new offsets stand in for records while a partition grows, and are counted when it has come to rest', async () => {
  const clock = new FakeClock()
  let end = 10
  const positions = async (wanted: readonly CommittedAt[]) =>
    wanted.map(one => ({ ...one, start: 0, end, ageMs: 1, lag: end / 2 }))
  const lags = new GroupLags({
    clock,
    storage: { positions, topics: async () => null, groups: async () => null, queues: async () => null },
    hasTransactions: () => true,
  })
  const offsets = Array.from({ length: 100 }, (_, partition) => ({ topic: 't', partition, offset: 0 }))
  const group = { groupId: 'g', state: 'Empty', members: 0, topics: ['t'], committedAt: null, offsets }
  const look = async () => (await lags.of([group]))[0]!.lag
  assert.equal(await look(), 500)
  end = 20
  assert.deepEqual([await look(), await look()], [1_500, 1_000])
})

test('rates: the first records of a new topic count, and those of internal topics do not count for the cluster', () => {
  const { image } = new HistoryMachine()
    .withBrokers(1)
    .withTopic('new', [[1]])
    .withTopic('__consumer_offsets', [[1]])
  const [tally, trends] = [new TopicTally(), new Trends()]
  const topics = image.topicNames.map(topic => ({
    topic,
    led: 1,
    bytes: 1,
    records: 1,
    written: 3_000,
    readBytes: 60,
    lastRecordAt: 1,
  }))
  for (const [time, reported] of [
    [0, []],
    [15_000, topics],
  ] as const) {
    const reports = [{ brokerId: 1, led: { bytes: 1, topics: [...reported] } }]
    trends.add({ ...NO_ROUND, time, ...done(tally.add(image, reports, time)) })
  }
  for (const { rate, readRate } of [trends.ofTopic(image.topic('new')!.id), trends.ofNode('cluster')])
    assert.deepEqual(
      [rate, readRate],
      [
        [null, 200],
        [null, 4],
      ],
    )
})

test('disk use: leaves out reserved blocks and rounds up, as df does', () => {
  assert.equal(diskUsedPercent(spaceIn({ blocks: 1_000, bfree: 909, bavail: 280, bsize: 4_096 })), 25)
  assert.equal(diskUsedPercent({ diskBytesTotal: 100, diskBytesFree: 28 }), 72)
  assert.equal(diskUsedPercent({}), null)
})

test('the mean wait of a queue covers all brokers, and survives a silent one, a restart and the move of a leader', () => {
  const [tally, trends] = [new TimeTally(), new Trends()]
  const queues: any = [{ name: 'mails', lag: 0, isComplete: true }]
  const led = (waits: number, waitMs: number) => ({
    bytes: 0,
    topics: [],
    jobTimes: [{ queue: 'mails', waits, waitMs, runs: waits, runMs: 7 * waits }],
  })
  const rounds = [
    [led(10, 9_000), led(10, 9_000)],
    [led(11, 9_100), led(13, 9_900)],
    [led(12, 9_140), null],
    [led(12, 9_140), led(13, 9_900)],
    [led(1, 30), led(14, 9_950)],
    [{ bytes: 0, topics: [] }, led(16, 9_970)],
  ]
  for (const [i, reports] of rounds.entries()) {
    const jobTimes = tally.add(reports.map((led, brokerId) => ({ brokerId, led })))
    trends.add({ ...NO_ROUND, time: 20_000 * i, queues, jobTimes })
  }
  const rounded = (means: (number | null)[] = []) => means.map(ms => ms && Math.round(ms))
  const { waitMs, runMs } = trends.ofQueue('mails')
  assert.deepEqual(rounded(waitMs), [null, 250, 40, null, 40, 10])
  assert.deepEqual(rounded(runMs), [null, 7, 7, null, 7, 7])
})

test('the trends of a day have no more points than those of an hour', () => {
  const trends = new Trends(DAY)
  for (let second = 0; second <= 3 * 86_400; second += 15)
    trends.add({
      ...NO_ROUND,
      time: 1_000 * second,
      cluster: { written: 3 * second, readBytes: 0, rate: 3, bytes: 1 },
    })
  const { times, rate } = trends.ofNode('cluster')
  assert.deepEqual([times.length, Math.floor((times.at(-1)! - times[0]!) / 3_600_000)], [242, 24])
  assert.deepEqual(new Set(rate!.slice(1)), new Set([3]))
})
