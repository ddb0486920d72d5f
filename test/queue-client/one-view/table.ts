// Runs checks on a job of each library in each state.

import { after, before, describe, test } from 'node:test'
import { PHASES } from 'dmq-wire/rest/job-phases'
import type { JobPhase, Queue } from '../../../packages/dmq-queue/src/index.ts'
import { countDying } from '../../harness/statuses.ts'
import { until } from '../../harness/until.ts'
import { Scene } from '../scene.ts'
import {
  DELAY_MS,
  type Driver,
  driverOf,
  type End,
  endRemoved,
  LIBRARIES,
  type Library,
  type Value,
} from './drivers.ts'

export const VALUE: Value = { file: 'intro.mp4' }

/** One job in one state. It is alone in its queue, but for the running job that a blocked one waits for. */
export type Cell = {
  readonly library: Library
  readonly phase: JobPhase
  readonly id: string
  /** Of a running job. */
  readonly end?: End
  readonly queue: Queue<Value>
  readonly displayName: string
  readonly restUrl: string
}

export type Row = (cell: Cell) => Promise<void>
/** Those that look share a job. Each that changes gets a new one. */
export type Rows = { readonly looking: Record<string, Row>; readonly changing: Record<string, Row> }

export const RETRIED: readonly JobPhase[] = ['scheduled', 'retrying', 'dead']
export const RETRIED_BY_FILTER: readonly JobPhase[] = ['retrying', 'dead']

/** BullMQ's words. */
export const OTHER_WORDS: Partial<Record<JobPhase, 'delayed' | 'active' | 'failed'>> = {
  scheduled: 'delayed',
  retrying: 'delayed',
  running: 'active',
  dead: 'failed',
}

export function testTable({ looking, changing }: Rows): void {
  let scene: Scene
  before(async () => {
    scene = await Scene.start()
  })
  after(() => scene?.[Symbol.asyncDispose]())

  for (const library of LIBRARIES)
    describe(`a job of ${library}`, () => {
      const drivers = new Map<'key' | 'none', Driver>()
      after(async () => {
        for (const driver of drivers.values()) await driver[Symbol.asyncDispose]()
      })
      const cellIn = async (phase: JobPhase): Promise<Cell> => {
        const order = phase === 'blocked' ? 'key' : 'none'
        const driver = drivers.get(order) ?? (await driverOf(scene, library, { order }))
        drivers.set(order, driver)
        const { queue, displayName } = driver
        const job = await put(driver, phase)
        const cell = { library, phase, ...job, queue, displayName, restUrl: scene.cluster.restUrl }
        await becomes(cell, phase)
        return cell
      }

      for (const phase of PHASES)
        describe(`that is ${phase}`, () => {
          let shared: Cell
          before(async () => {
            shared = await cellIn(phase)
          })
          for (const [name, row] of Object.entries(looking)) test(name, () => row(shared))
          for (const [name, row] of Object.entries(changing)) test(name, async () => row(await cellIn(phase)))
        })
    })
}

let keys = 0

async function put(
  { queue, send, take, askInVain }: Driver,
  phase: JobPhase,
): Promise<Pick<Cell, 'id' | 'end'>> {
  const { dead, completed } = await queue.counts()
  await queue.purge()
  if (dead !== 0) await queue.purge({ state: 'dead' })
  if (completed !== 0) await queue.purge({ state: 'completed' })
  if (phase === 'scheduled') return { id: await send(VALUE, { delayMs: DELAY_MS }) }
  if (phase === 'blocked') {
    // The running job of an earlier cell holds its key through the purge, until its attempt ends.
    const key = `key-${++keys}`
    await send({ file: 'first.mp4' }, { key })
    await take()
    const id = await send(VALUE, { key })
    await until('it is blocked', async () => {
      await askInVain?.()
      return (await queue.counts()).blocked === 1
    })
    return { id }
  }
  const id = await send(VALUE)
  if (phase === 'available') return { id }
  const { end } = await take()
  if (phase === 'running') return { id, end }
  await end(phase)
  return { id }
}

/** Waits until the job is found in this phase, and is in no other. A job that moves is in two places for a moment. */
export async function becomes({ queue, id }: Cell, phase: JobPhase): Promise<void> {
  let seen = ''
  await until(
    () => `the job is ${phase}; it is found and listed as: ${seen}`,
    async () => {
      const [job, all] = [await queue.job(id), await queue.jobs({ state: 'all' })]
      const listed = all.filter(one => one.id === id)
      seen = `${job?.phase} [${listed.map(one => one.phase)}]`
      const isDying = phase === 'dead' && (await countDying(queue)) > 0
      if (isDying || seen !== `${phase} [${phase}]`) return false
      const counts = await queue.counts()
      return PHASES.every(one => counts[one] === all.filter(job => job.phase === one).length)
    },
  )
}

/** Waits until no list has the job, and no count. */
export async function isGone({ queue, id, phase, end }: Cell): Promise<void> {
  if (end !== undefined) await endRemoved(end)
  await until('the job is gone', async () => {
    const isListed = (await queue.jobs({ state: 'all' })).some(job => job.id === id)
    return (await queue.job(id)) === null && !isListed && (await queue.counts())[phase] === 0
  })
}
