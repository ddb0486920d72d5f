import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AutomaticMoves } from '../../../../src/metadata-node/controller/moves/automatic-moves.ts'
import { decommissionDraft } from '../../../../src/metadata-node/insight/plan/decommission.ts'
import { planOf } from '../../../../src/metadata-node/insight/plan/plan.ts'
import { renderImage } from '../../../../src/shared/protocol/rest/metadata-json.ts'
import { Stage, WRITE } from '../controller/stage.ts'
import { ReadyClock } from './ready-clock.ts'

async function staged() {
  const stage = await new Stage().withBrokers(1, 2, 3)
  await stage.withTopic('alone', [[1], [1], [2]])
  return stage.withTopic('everywhere', [[1, 2, 3]])
}

async function planned(stage: Stage, brokerId: number) {
  const { resourcesOf, metadata } = stage
  const clock = new ReadyClock()
  const draft = await decommissionDraft(metadata.image, brokerId, { resourcesOf, clock })
  const plan = await planOf({ metadata, clock }, () => draft.commands)
  return { ...plan, ...draft }
}

test('what would move where, what stays and why; and nothing is done', async () => {
  const stage = await staged()
  const before = renderImage(stage.metadata.image)
  const { outcome, moves, stays, underWay, refused } = await planned(stage, 1)
  assert.deepEqual(renderImage(stage.metadata.image), before)
  assert.deepEqual([moves.count, stays.count, underWay, refused.length], [2, 1, 0, 0])
  assert.deepEqual(
    moves.first.map(({ topic, partition, from }) => [topic, partition, from]),
    [
      ['alone', 0, [1]],
      ['alone', 1, [1]],
    ],
  )
  assert.deepEqual(
    stays.first.map(({ topic, partition }) => [topic, partition]),
    [['everywhere', 0]],
  )
  assert.match(stays.first[0]!.why, /need 3 brokers; without 1,/)
  assert.deepEqual(
    outcome.brokers.map(({ brokerId, before: was, after }) => [brokerId, was.replicas, after.replicas]),
    [
      [1, 3, 1],
      [2, 2, 3],
      [3, 1, 2],
    ],
  )
})

test('it is what then happens', async () => {
  const stage = await staged()
  const { moves, stays } = await planned(stage, 1)
  const automatic = new AutomaticMoves({ recoveryDelayMs: 0 }, stage)
  await stage.brokers.drain(1, 'DECOMMISSION', WRITE)
  await stage.pass(1_000, 1, 2, 3)
  automatic.end()
  const begun = stage.metadata.image.reassignments().map(({ topic, partition }) => ({
    topic: topic.name,
    partition: partition.id,
    to: partition.reassignment!.target,
  }))
  assert.deepEqual(
    begun,
    moves.first.map(({ topic, partition, to }) => ({ topic, partition, to })),
  )
  const again = await planned(stage, 1)
  assert.deepEqual([again.moves.count, again.underWay, again.stays], [0, 2, stays])
})

test('disks that heartbeats report full take nothing', async () => {
  const stage = await staged()
  await stage.beat(3, { resources: { diskBytesTotal: 100, diskBytesFree: 0 } })
  const { moves } = await planned(stage, 1)
  assert.deepEqual(
    moves.first.map(({ to }) => to),
    [[2], [2]],
  )
})

test('a broker that is not registered is refused', async () => {
  await assert.rejects(planned(await staged(), 9), { code: 'UNKNOWN_BROKER' })
})
