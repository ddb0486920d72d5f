import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClockWatch } from '../../../../src/metadata-node/controller/clock-watch.ts'
import type { ControllerEvents } from '../../../../src/metadata-node/controller/events.ts'
import { LeaderElections } from '../../../../src/metadata-node/controller/leader-elections.ts'
import { AutomaticMoves } from '../../../../src/metadata-node/controller/moves/automatic-moves.ts'
import { Proposer } from '../../../../src/metadata-node/controller/proposer.ts'
import { Stage, WRITE } from '../controller/stage.ts'

/** Time by which the clock of an earlier controller was ahead. */
const AHEAD_MS = 400 * 86_400_000
const DELAY_MS = 20_000

/** Stages metadata that is dated far ahead of this controller's clock, as an earlier controller left it. */
async function staged(): Promise<Stage> {
  const stage = new Stage()
  stage.clock.aheadMs = AHEAD_MS
  await stage.withBrokers(1, 2, 3)
  await stage.withTopic('t', [[1, 2]])
  stage.clock.aheadMs = 0
  return stage
}

test('replicas are rebuilt after their delay, though the metadata is dated ahead of the clock', async () => {
  const stage = await staged()
  new AutomaticMoves({ recoveryDelayMs: DELAY_MS }, stage)
  await stage.beat(1, { wantFence: true })
  await stage.pass(DELAY_MS - 2_000, 2, 3)
  assert.equal(stage.partition('t').reassignment, null)
  await stage.pass(4_000, 2, 3)
  assert.deepEqual(stage.partition('t').reassignment?.target, [3, 2])
})

test('leaderships go back after their delay, though the metadata is dated ahead of the clock', async () => {
  const stage = await staged()
  new LeaderElections(DELAY_MS, stage)
  await stage.beat(1, { wantFence: true })
  await stage.beat(1)
  await stage.proposer.propose(stage.isrIs('t', [1, 2]))
  await stage.pass(DELAY_MS - 2_000, 1, 2, 3)
  assert.equal(stage.partition('t').leader, 2)
  await stage.pass(4_000, 1, 2, 3)
  assert.equal(stage.partition('t').leader, 1)
})

test('idempotency keys grow old, though the metadata is dated ahead of the clock', async () => {
  const stage = await staged()
  const write = { ...WRITE, idempotency: { key: 'k', request: 'r' } }
  const drain = () => ({ type: 'DrainBrokerCommand', brokerId: 1, mode: 'DRAIN' }) as const
  assert.equal((await stage.proposer.submit(write, drain)).replayed, undefined)
  stage.clock.now += 23 * 3_600_000
  assert.notEqual((await stage.proposer.submit(write, drain)).replayed, undefined)
  stage.clock.now += 2 * 3_600_000
  assert.equal((await stage.proposer.submit(write, drain)).replayed, undefined)
})

test('the time goes on as long as a controller lasts, whatever is done to its clock', async () => {
  const stage = await staged()
  const consensus = {} as ConstructorParameters<typeof Proposer>[0]['consensus']
  const proposer = new Proposer({ consensus, metadata: stage.metadata, clock: stage.clock })
  const before = proposer.now()
  for (const aheadMs of [0, -AHEAD_MS, 5_000, -3_600_000]) {
    stage.clock.aheadMs = aheadMs
    stage.clock.now += 1_000
  }
  assert.equal(proposer.now() - before, 4_000)
})

test('a clock that is off is told once, and again when it had been right', async () => {
  const stage = await staged()
  const warnings: unknown[] = []
  const events = {
    clockOff: (event: unknown) => warnings.push(event),
    metadataAhead: (event: unknown) => warnings.push(event),
  } as unknown as ControllerEvents
  const { clock, metadata } = stage
  const clocks = new ClockWatch({ clock, metadata, events })
  assert.deepEqual(warnings.splice(0), [{ aheadMs: AHEAD_MS }])
  const now = clock.epoch()
  const reportClock = (aheadMs: number) => clocks.heard('storage node', 2, now + aheadMs)
  for (const aheadMs of [0, 59_000, -61_000, -62_000, 61_000, 100, 61_000]) reportClock(aheadMs)
  assert.deepEqual(
    warnings.map(event => (event as { aheadMs: number }).aheadMs),
    [-61_000, 61_000],
  )
})
