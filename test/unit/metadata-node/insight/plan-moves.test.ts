import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planOf } from '../../../../src/metadata-node/insight/plan/plan.ts'
import { commandsFor, notesOnMoves } from '../../../../src/metadata-node/insight/plan/planned.ts'
import { renderImage } from '../../../../src/shared/protocol/rest/metadata-json.ts'
import fc from '../../../harness/fast-check.ts'
import { plainBroker } from '../../shared/metadata/machine.ts'
import { HistoryMachine } from '../controller/history-machine.ts'
import { ReadyClock } from './ready-clock.ts'

type Change = { readonly topic: string; readonly partition: number; readonly replicas: readonly number[] }

const BROKERS = [101, 102, 103, 104, 105]

function cluster(lists: readonly (readonly number[])[], config: Record<string, string> = {}): HistoryMachine {
  const machine = new HistoryMachine()
  for (const brokerId of BROKERS) machine.accept(plainBroker(brokerId))
  return machine.withTopic(
    'orders',
    lists.map(list => [...list]),
    config,
  )
}

function planned({ metadata }: HistoryMachine, changes: readonly Change[]) {
  const what = { action: 'reassign', changes } as const
  return planOf({ metadata, clock: new ReadyClock() }, image =>
    commandsFor(image, what, () => assert.fail('nothing is to be placed')),
  )
}

/** Carries out the moves, and lets all active replicas catch up. */
function completeMoves(machine: HistoryMachine, changes: readonly Change[]): void {
  machine.accept({ type: 'AlterReplicasCommand', cause: 'MANUAL', changes })
  for (const { partition } of changes) {
    const { leader, replicas, isr, reassignment } = machine.partition('orders', partition)
    if (leader === null || reassignment === null) continue
    const isActiveTarget = (id: number): boolean =>
      reassignment.target.includes(id) && machine.image.isActive(id)
    const members = replicas.filter(id => isr.includes(id) || isActiveTarget(id))
    if (members.length > isr.length) machine.setIsr('orders', members, partition)
  }
}

test('a move away from the leader is shown with the leader that there is when it is done', async () => {
  const machine = cluster([[101, 104, 102]])
  const before = renderImage(machine.image)
  const changes = [{ topic: 'orders', partition: 0, replicas: [104, 103] }]
  const { outcome, unfinished } = await planned(machine, changes)
  assert.deepEqual(renderImage(machine.image), before, 'nothing is done')
  const { before: was, after } = outcome.changed.first[0]!
  assert.deepEqual([was!.leader, was!.replicas], [101, [101, 104, 102]])
  assert.deepEqual([after.leader, after.replicas, after.isr], [104, [104, 103], [104, 103]])
  assert.deepEqual([outcome.newLeaders, unfinished.count], [1, 0])
  assert.deepEqual(
    outcome.brokers.map(({ brokerId, after: load }) => [brokerId, load.leaders, load.replicas]),
    [
      [101, 0, 0],
      [102, 0, 0],
      [103, 0, 1],
      [104, 1, 1],
      [105, 0, 0],
    ],
  )
})

test('a move that would not be done is shown as it goes on, and named', async () => {
  const machine = cluster([
    [101, 102],
    [101, 102],
  ])
  machine.lose(103)
  const changes = [103, 104].map((id, partition) => ({ topic: 'orders', partition, replicas: [102, id] }))
  const { outcome, unfinished } = await planned(machine, changes)
  assert.deepEqual(unfinished, { count: 1, first: ['orders-0'] })
  assert.deepEqual(
    outcome.changed.first.map(({ after }) => [after.leader, after.replicas]),
    [
      [101, [101, 102, 103]],
      [102, [102, 104]],
    ],
  )
  assert.match(notesOnMoves(unfinished)[0]!, /^1 move would not be done.* are away: orders-0$/)
  assert.deepEqual(notesOnMoves({ count: 0, first: [] }), [])
})

const list = fc.shuffledSubarray(BROKERS, { minLength: 1, maxLength: 4 })
const scenes = fc.record({
  lists: fc.array(fc.shuffledSubarray(BROKERS, { minLength: 3, maxLength: 3 }), {
    minLength: 2,
    maxLength: 5,
  }),
  targets: fc.array(list, { minLength: 2, maxLength: 5 }),
  lost: fc.subarray(BROKERS, { maxLength: 3 }),
  minIsr: fc.integer({ min: 1, max: 3 }),
})

test('what is shown of moves is what there is when they are done', async () => {
  await fc.assert(
    fc.property(scenes, async ({ lists, targets, lost, minIsr }) => {
      const machine = cluster(lists, { 'min.insync.replicas': String(minIsr) })
      for (const brokerId of lost) machine.lose(brokerId)
      const changes = lists.flatMap((before, partition) => {
        const replicas = targets[partition % targets.length]!
        return replicas.join() === before.join() ? [] : [{ topic: 'orders', partition, replicas }]
      })
      fc.pre(changes.length > 0)
      const { outcome, unfinished, refused } = await planned(machine, changes)
      fc.pre(refused.length < changes.length)
      completeMoves(machine, changes)
      for (const { partition, after } of outcome.changed.first) {
        const { leader, isr, elr, leaderEpoch, partitionEpoch, replicas } = machine.partition(
          'orders',
          partition,
        )
        assert.deepEqual(after, { leader, isr, elr, leaderEpoch, partitionEpoch, replicas })
      }
      assert.equal(unfinished.count, machine.image.reassignments().length)
      const counts = machine.image.replicaCounts()
      for (const { brokerId, after } of outcome.brokers) {
        const now = counts.get(brokerId) ?? { leaders: 0, replicas: 0 }
        assert.equal(after.leaders, now.leaders)
        if (unfinished.count === 0) assert.deepEqual(after, now)
      }
    }),
    { seed: 20_261_121, numRuns: 200 },
  )
})
