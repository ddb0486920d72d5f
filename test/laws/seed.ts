// One seed: its world, its steps, and its run.

import { tracingChannel } from 'node:diagnostics_channel'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { SendTrace } from '../../packages/dmq-queue/src/index.ts'
import { Chance } from '../harness/chance.ts'
import fc from '../harness/fast-check.ts'
import { within } from '../harness/until.ts'
import { LIFTED, lineOf, tickOf, UNFINISHED } from './history.ts'
import type { Ruling } from './judge/excuses.ts'
import { breachText } from './judge/judge.ts'
import { CHANGES, redrive } from './run/changes.ts'
import { DELAY_MS, Drafts } from './run/drafts.ts'
import { DURABLE, finishDurable, startDurable } from './run/durable.ts'
import { LOOKS } from './run/looks.ts'
import { OVERLAPS } from './run/overlaps.ts'
import { REWINDS } from './run/rewinds.ts'
import { Scene } from './run/scene.ts'
import { CRONS, contest, SCHEDULER, SENDS } from './run/sends.ts'
import { LawIsBroken, Stage } from './run/stage.ts'
import type { Step, Steps } from './run/step.ts'
import { startTeams, TEAMS } from './run/teams.ts'
import { TRACE_HEADER, Workers } from './run/workers.ts'
import { drawWorld, HOUR_MS, hasContest, hasSchedulers, type World, worldText } from './world.ts'

const OF_OPERATOR: Steps = { ...SENDS, ...CHANGES, ...LOOKS, ...TEAMS, ...OVERLAPS, ...REWINDS }
export const STEPS: Steps = { ...OF_OPERATOR, ...DURABLE }

/** Each has its own seed, so that leaving one out does not change what the others draw. */
export type DrawnStep = { readonly index: number; readonly name: string; readonly seed: number }
export type Plan = { readonly seed: number; readonly world: World; readonly steps: readonly DrawnStep[] }

const STEP_MS_MAX = 600_000
const STEP_COUNT = { least: 15, most: 45 }
/** Each round at the end lets the backoffs and delays of one more level of a flow pass. So many may finish no job. */
const ROUNDS_MAX = 30

export function planOf(seed: number): Plan {
  const chance = new Chance(seed)
  const world = drawWorld(chance.fork())
  // As with features, some steps are left out of each seed.
  const steps = drawSteps(
    chance,
    OF_OPERATOR,
    (name, weight) => (name in SENDS || chance.happens(0.7)) && weight(world),
  )
  // These have their own queues, and take no turns from the others.
  for (const step of world.has.durable ? drawSteps(chance, DURABLE, (_, weight) => weight(world)) : [])
    steps.splice(chance.between(0, steps.length), 0, step)
  return { seed, world, steps: steps.map((step, index) => ({ index, ...step })) }
}

function drawSteps(
  chance: Chance,
  all: Steps,
  weightOf: (name: string, weight: Step['weight']) => number | false,
): Omit<DrawnStep, 'index'>[] {
  let sum = 0
  const ends = Object.entries(all).map(([name, { weight }]) => {
    sum += weightOf(name, weight) || 0
    return { name, end: sum }
  })
  return Array.from({ length: chance.between(STEP_COUNT.least, STEP_COUNT.most) }, () => {
    const drawn = chance.fraction() * sum
    return { name: ends.find(({ end }) => drawn < end)!.name, seed: chance.between(1, 2 ** 20) }
  })
}

/** `patienceMs`: for how long a breach must stay. Only a run that breaks a law waits for that long. */
export async function play({ seed, world, steps }: Plan, patienceMs: number): Promise<Ruling> {
  await using scene = await Scene.start(world)
  using _ = world.has.tracing ? traceSends() : null
  if (world.has.teams) await startTeams(scene)
  if (world.has.durable) await startDurable(scene)
  const drafts = new Drafts(world)
  await using workers = new Workers(scene, drafts, seed)
  const stage = new Stage(scene, drafts, workers, patienceMs)
  try {
    if (hasContest(world)) await contest(stage, new Chance(seed))
    for (const { index, name, seed } of steps) {
      const step = STEPS[name]!.run(stage, new Chance(seed), name).then(() => stage.goOn())
      await within(`step ${index}, ${name}`, step, patienceMs + STEP_MS_MAX)
    }
    await finish(stage, patienceMs)
    // Most jobs die late in a seed, after the last redrive among its steps.
    const all = {
      call: 'dmq queue redrive',
      queue: 'main',
      effect: 'retry',
      scope: { states: ['dead'] },
    } as const
    await stage.actAtStandstill(all, () => redrive(stage, 'main'))
  } catch (error) {
    if (!(error instanceof LawIsBroken)) throw error
  }
  return stage.ruling!
}

function traceSends(): Disposable {
  const channel = tracingChannel<object, SendTrace>('dmq.queue.send')
  const start = (message: unknown): void => {
    for (const { headers } of (message as SendTrace).jobs) headers[TRACE_HEADER] = 'yes'
  }
  channel.start.subscribe(start)
  return { [Symbol.dispose]: () => channel.start.unsubscribe(start) }
}

/** Lifts all limits, and gives the workers the time to finish. */
async function finish(stage: Stage, patienceMs: number): Promise<void> {
  const { scene, workers } = stage
  const { world } = scene
  const queue = scene.queue('main')
  if (world.has.durable) await finishDurable(scene)
  await stage.standStill({ isClose: true })
  const at = scene.tick()
  scene.events.push({
    type: 'act',
    call: LIFTED,
    queue: 'main',
    effect: 'limit',
    scope: { id: '' },
    isStill: false,
    asked: at,
    heard: at,
  })
  if (world.has.cron) for (const name of CRONS) await queue.stopRepeating(name)
  if (hasSchedulers(world)) await scene.bullQueue('main').removeJobScheduler(SCHEDULER)
  await queue.resume()
  await scene
    .connection()
    .createQueue('main', { rate: '', maxRunning: 0, ratePerKey: '', maxJobsPerKey: 0, deadHoldsKey: false })
  for (const { key } of await queue.keys({ by: 'settings' }))
    await stage.ask('Queue.setKey', () => queue.setKey(key!, { isPaused: false, resets: true }))

  let progressAt = performance.now()
  let leastLeft = Number.POSITIVE_INFINITY
  let begunAtLeap = -1
  for (let round = 0; round < ROUNDS_MAX && performance.now() < progressAt + patienceMs;) {
    const { begun } = workers
    await stage.catchUp()
    const { views } = await stage.standStill()
    const left = Object.values(views).flatMap(({ jobs }) =>
      jobs.filter(one => UNFINISHED.some(state => state === one.state) && !one.waitsForChildren),
    )
    if (workers.begun > begun) progressAt = performance.now()
    if (left.every(({ state }) => state === 'running')) {
      // On a full node, finished jobs give way only after a minute, and children may wait for that.
      if (world.room === null || workers.begun === begunAtLeap) break
      begunAtLeap = workers.begun
      await scene.leap(HOUR_MS)
      progressAt = performance.now()
      continue
    }
    const isStalled = left.some(({ state }) => state === 'available') && workers.begun === begun
    if (isStalled && world.room === null) continue
    if (isStalled || left.some(({ state }) => state !== 'available')) {
      await scene.leap(left.some(({ state }) => state === 'scheduled') ? 1.1 * DELAY_MS : 1.3 * HOUR_MS)
      progressAt = performance.now()
      // Under order by key, each round may let only one job of a backlog fail and come again.
      if (left.length >= leastLeft) round += 1
      leastLeft = Math.min(leastLeft, left.length)
    }
  }
  await stage.standStill({ isEnd: true })
}

/** Resolves with fewer steps that break the same clause. Threads and timers are real, so a run may not repeat. */
export async function shrunk(
  plan: Plan,
  clause: string,
  patienceMs: number,
  withinMs: number,
): Promise<[Plan, Ruling] | null> {
  let smallest: [Plan, Ruling] | null = null
  const endsAt = performance.now() + withinMs
  const keepsTheLaw = fc.property(fc.subarray([...plan.steps]), async steps => {
    // An interruption would leave a seed running beside the next one.
    if (performance.now() > endsAt) return true
    const ruling = await play({ ...plan, steps }, patienceMs)
    if (ruling.open[0]?.clause !== clause) return true
    smallest = [{ ...plan, steps }, ruling]
    return false
  })
  // It rejects if the law is broken, and `smallest` then says how.
  await fc.assert(keepsTheLaw, { examples: [[[...plan.steps]]], numRuns: 1, seed: plan.seed }).catch(() => {})
  return smallest
}

/** Saves the whole history, since the same seed may not show the breach again. Returns what a reader needs first. */
export function reportFailure({ seed, world, steps }: Plan, { open, facts }: Ruling): string {
  const path = join('.dmq', 'test-logs', 'laws', `${seed}.txt`)
  const last = Object.entries(facts.standstills.at(-1)!.views).flatMap(([queue, { jobs, ...view }]) => [
    `${queue} ${JSON.stringify(view)}`,
    ...jobs.map(job => `  ${JSON.stringify(job)}`),
  ])
  const events = facts.allEvents.toSorted((a, b) => tickOf(a) - tickOf(b)).map(event => lineOf(event, []))
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(
    path,
    [...events, ...last, ...open.slice(0, 20).map(one => breachText(one, facts))].join('\n'),
  )

  const isWhole = steps.length === planOf(seed).steps.length
  const again = `npm run laws -- --seed ${seed}${isWhole ? '' : ` --steps ${steps.map(({ index }) => index).join()}`}`
  return [
    `seed ${seed} breaks ${breachText(open[0]!, facts)}`,
    `its world: ${worldText(world)}`,
    `again: ${again}. The whole history is in ${path}`,
  ].join('\n')
}
