import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { until } from '../harness/until.ts'
import { RetentionScene } from './retention-scene.ts'

let scene: RetentionScene
before(async () => {
  scene = await RetentionScene.start()
})
after(() => scene?.[Symbol.asyncDispose]())

const described = async (group: string) => (await scene.cluster.read(`/consumer-groups/${group}`)).body
const findingsOf = async (group: string) =>
  JSON.parse(await scene.cluster.dmq('explain', 'group', group, '--json')).findings
const codesOf = async (group: string): Promise<string[]> =>
  (await findingsOf(group)).map(({ code }: any) => code)
const logged = (event: string, group: string) =>
  until(`${event} is logged`, async () =>
    scene.cluster.metadata[0]!.logged(event).find(line => line.group === group),
  )

test('a group is warned before retention deletes its records, is told of the loss everywhere, and the advice ends that', async () => {
  const { cluster } = scene
  await scene.group('billing', 10, { days: 8 })
  assert.deepEqual(await codesOf('billing'), ['NEARS_RETENTION', 'NOBODY_READS'])
  assert.match(await cluster.dmq('group', 'describe', 'billing'), /RETENTION USED\nbilling-0 +80 %/)
  await scene.metricIs('dmq_group_retention_used_ratio', 'billing', 0.8)
  await scene.metricIs('dmq_group_lag_records', 'billing', 990)
  assert.equal((await logged('group.nearsRetention', 'billing')).topic, 'billing')
  assert.match(
    await cluster.dmq('explain'),
    /group billing is about to lose records: its lag has reached 80 %/,
  )

  await scene.expire('billing')
  const [finding, ...others] = await findingsOf('billing')
  assert.deepEqual(
    [finding.what, others],
    ['group billing has lost records: 990 offsets were deleted before it had read them', []],
  )
  assert.match(await cluster.dmq('group', 'describe', 'billing'), /LOST OFFSETS\nbilling-0 +990/)
  await scene.metricIs('dmq_group_lost_offsets', 'billing', 990)
  await scene.metricIs('dmq_group_lag_records', 'billing', 0)
  assert.equal((await logged('group.recordsLost', 'billing')).lostOffsets, 990)
  await until('dmq explain tells it', async () =>
    /but group billing has lost records/.test(await cluster.dmq('explain')),
  )
  assert.equal((await cluster.read('/figures/groups?contains=billing')).body.groups[0].lostOffsets, 990)

  await cluster.dmq(...finding.commands[0].split(' ').slice(1), '--yes')
  await scene.metricIs('dmq_group_lost_offsets', 'billing', 0)
  assert.deepEqual(
    [await codesOf('billing'), (await described('billing')).offsets[0].offset],
    [['HEALTHY'], 1_000],
  )
})

test('a group is warned by the size of its lag too, and not in a topic that is only compacted', async () => {
  await scene.group('large', 0, { config: { 'retention.bytes': '14000' } })
  assert.deepEqual(await codesOf('large'), ['NEARS_RETENTION', 'NOBODY_READS'])
  await scene.group('compacted', 0, { days: 9, config: { 'cleanup.policy': 'compact' } })
  assert.deepEqual(await codesOf('compacted'), ['NOBODY_READS'])
})

for (const fromBeginning of [true, false])
  test(`a loss is still told when kafkajs has gone on from the ${fromBeginning ? 'earliest' : 'latest'} offset`, async t => {
    const name = `resumed-${fromBeginning}`
    await scene.group(name, 10)
    await scene.metricIs('dmq_group_lag_records', name, 990)
    await scene.expire(name)
    const consumer = scene.kafka.consumer({ groupId: name, maxWaitTimeInMs: 100 })
    t.after(() => consumer.disconnect())
    await consumer.subscribe({ topic: name, fromBeginning })
    await consumer.run({ eachMessage: async () => {} })

    const { losses } = await until('it has gone on', async () => {
      const view = await described(name)
      return view.losses[0]?.skippedAt > 0 ? view : null
    })
    assert.deepEqual(
      losses.map(({ offsets }: any) => offsets),
      [990],
    )
    assert.equal((await codesOf(name))[0], 'DELETED_UNREAD')
    await scene.metricIs('dmq_group_lost_offsets', name, 990)
  })

test('a group before the marker of its last transaction has no lag, and loses nothing with that marker', async () => {
  await scene.group('exact', 1_000, { inTransaction: true })
  await until('the marker is there', async () => (await described('exact')).offsets[0].end === 1_001)
  await scene.metricIs('dmq_group_lag_records', 'exact', 0)
  await scene.expire('exact', 1_001)
  assert.deepEqual([await codesOf('exact'), (await described('exact')).lostOffsets], [['HEALTHY'], 0])
})

test('a group behind old events that have just arrived has their age as its lag, and is far from losing them', async () => {
  await scene.group('replayed', 0, { days: 30, config: { 'dmq.retention.from': 'arrival' } })
  const { lagMs, retentionUsed } = (await scene.cluster.read('/consumer-groups/replayed')).body
  assert.deepEqual([Math.round(lagMs / 86_400_000), retentionUsed], [30, 0])
})
