// After any calls, the counts, the lists and the previews of purges agree with each other, and with what the calls should have left.
// SEED chooses other calls.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { totalOf } from 'dmq-wire/rest/bulk-counts'
import { PHASES, type Phase } from 'dmq-wire/rest/job-phases'
import type { JobInfo } from '../../packages/dmq-queue/src/index.ts'
import { Chance } from '../harness/chance.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import {
  DELAY_MS,
  type Driver,
  driverOf,
  type End,
  endRemoved,
  type Library,
  type Value,
} from './one-view/drivers.ts'
import { RETRIED } from './one-view/table.ts'
import { Scene } from './scene.ts'

const SEED = Number(process.env.SEED ?? 1)
const STEPS = 60

type Job = {
  readonly id: string
  readonly key: string | undefined
  phase: Phase
  end?: End
}
type Setting = { readonly library: Library; readonly order?: 'key' }

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
after(() => scene?.[Symbol.asyncDispose]())

/** The order of the jobs decides which of the jobs that could run are blocked, and the model does not know it. */
const modelled = (phase: string): string => (phase === 'blocked' ? 'available' : phase)

class History {
  readonly calls: string[] = []
  readonly #jobs = new Map<string, Job>()
  readonly #driver: Driver
  readonly #setting: Setting
  readonly #chance: Chance
  /** As of the last check. */
  #listed: readonly JobInfo<Value>[] = []

  constructor(driver: Driver, setting: Setting, chance: Chance) {
    this.#driver = driver
    this.#setting = setting
    this.#chance = chance
  }

  #oneOf<T>(all: readonly T[]): T | undefined {
    return all.length === 0 ? undefined : this.#chance.pick(all)
  }

  async step(): Promise<void> {
    const often = [
      this.#send,
      this.#send,
      this.#send,
      this.#send,
      this.#take,
      this.#take,
      this.#take,
      this.#end,
      this.#end,
      this.#end,
    ]
    await this.#oneOf([...often, this.#retry, this.#remove, this.#purge])!.call(this)
    await this.#check()
  }

  async #send(): Promise<void> {
    const { order } = this.#setting
    const file = `file-${this.calls.length}`
    const how = {
      delayMs: this.#oneOf([undefined, undefined, undefined, DELAY_MS]),
      key: order && this.#oneOf(['a', 'b']),
      priority: order === undefined ? this.#oneOf([undefined, 1, 5]) : undefined,
    }
    this.calls.push(`send ${file} ${JSON.stringify(how)}`)
    const id = await this.#driver.send({ file }, how)
    this.#jobs.set(file, { id, key: how.key, phase: how.delayMs ? 'scheduled' : 'available' })
  }

  async #take(): Promise<void> {
    const isFree = ({ key }: Job): boolean =>
      key === undefined ||
      ![...this.#jobs.values()].some(
        other => other.key === key && ['running', 'retrying'].includes(other.phase),
      )
    if (![...this.#jobs.values()].some(job => job.phase === 'available' && isFree(job))) return
    this.calls.push('take')
    const { file, end } = await this.#driver.take()
    assert.equal(this.#jobs.get(file)?.phase, 'available', `${file} is delivered`)
    Object.assign(this.#jobs.get(file)!, { phase: 'running', end })
  }

  async #end(): Promise<void> {
    const [file, job] = this.#oneOf([...this.#jobs].filter(([, { phase }]) => phase === 'running')) ?? []
    if (job === undefined) return
    const ending = this.#oneOf(['completed', 'retrying', 'dead'] as const)!
    this.calls.push(`${file} ends as ${ending}`)
    await job.end!(ending)
    job.phase = ending
  }

  async #retry(): Promise<void> {
    const file = this.#oneOf(this.#listed.filter(({ phase }) => RETRIED.some(one => one === phase)))?.value
      ?.file
    if (file === undefined) return
    const job = this.#jobs.get(file)!
    this.calls.push(`retry ${file}`)
    assert.equal(await this.#driver.queue.retry(job.id), true)
    job.phase = 'available'
  }

  async #remove(): Promise<void> {
    const [file, job] = this.#oneOf([...this.#jobs]) ?? []
    if (job === undefined) return
    this.calls.push(`remove ${file}`)
    assert.equal(await this.#driver.queue.remove(job.id), true)
    await this.#forget(file!)
  }

  async #purge(): Promise<void> {
    const state = this.#oneOf(PHASES)!
    this.calls.push(`purge ${state}`)
    const meant = purgedBy(state, this.#listed)
    assert.equal(await this.#driver.queue.purge({ state }), meant.length)
    for (const { value } of meant) await this.#forget(value!.file)
  }

  async #forget(file: string): Promise<void> {
    const { phase, end } = this.#jobs.get(file)!
    if (phase === 'running') await endRemoved(end!)
    this.#jobs.delete(file)
  }

  /** A job that moves is in two places for a moment, so this waits for the views to agree. */
  async #check(): Promise<void> {
    let difference: unknown
    await until(
      () => `the views agree; what differs, as it is and as it is expected: ${JSON.stringify(difference)}`,
      async () => {
        difference = (await this.#views()).find(([, got, expected]) => !isDeepStrictEqual(got, expected))
        return difference === undefined
      },
    )
  }

  async #views(): Promise<[what: string, got: unknown, expected: unknown][]> {
    const { queue } = this.#driver
    const listed: JobInfo<Value>[] = []
    let next: string | null = null
    do {
      const page = await queue.jobs({ state: 'all', limit: 4, after: next })
      listed.push(...page)
      next = page.next
    } while (next !== null)
    this.#listed = listed
    const counts = await queue.counts()
    const url = `${scene.cluster.restUrl}/api/v1/metadata/queues/${queue.name}/purge`
    const previews = PHASES.map(async state =>
      totalOf((await ask('POST', url, { state, dryRun: true })).body),
    )
    return [
      [
        'the list',
        listed.map(job => `${job.value!.file} ${job.id} ${modelled(job.phase)}`).sort(),
        Array.from(this.#jobs, ([file, { id, phase }]) => `${file} ${id} ${phase}`).sort(),
      ],
      [
        'the counts',
        PHASES.map(phase => counts[phase]),
        PHASES.map(phase => listed.filter(job => job.phase === phase).length),
      ],
      ['the previews', await Promise.all(previews), PHASES.map(state => purgedBy(state, listed).length)],
    ]
  }
}

function purgedBy(state: Phase, jobs: readonly JobInfo<Value>[]): JobInfo<Value>[] {
  return jobs.filter(({ phase }) => phase === state || (phase === 'blocked' && state === 'available'))
}

const SETTINGS: Record<string, Setting> = {
  'jobs with priorities': { library: 'dmq-queue' },
  'jobs in order by key': { library: 'dmq-queue', order: 'key' },
  'jobs of BullMQ': { library: 'BullMQ' },
}

for (const [name, setting] of Object.entries(SETTINGS))
  test(`counts, lists and purges agree after random calls: ${name}`, async () => {
    const { library, ...options } = setting
    await using driver = await driverOf(scene, library, options)
    const history = new History(driver, setting, new Chance(SEED))
    try {
      while (history.calls.length < STEPS) await history.step()
    } catch (cause) {
      throw new Error(`with SEED=${SEED}, after:\n${history.calls.join('\n')}`, { cause })
    }
  })
