// A queue whose jobs have steps, sleep, wait for signals and publish, and one that takes their events in batches. Their workers never pause.

import type { Job } from '../../../packages/dmq-queue/src/index.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Durable } from '../history.ts'
import { BATCH_SIZE, HOUR_MS } from '../world.ts'
import { type Scene, TIMEOUT_MS } from './scene.ts'
import type { Step, Steps } from './step.ts'

type Plan = { readonly sleeps: boolean; readonly waits: boolean; readonly failures: number }
type Fact<Each = Durable> = Each extends Durable ? Omit<Each, 'type' | 'at'> : never

const KEYS = ['d0', 'd1', 'd2']
const ATTEMPTS = 3
/** Names are used up in order, so a signal can name a job that is not sent yet. */
const sentIn = new WeakMap<Scene, { count: number }>()

const queueOf = (scene: Scene) => scene.connection('admin', 'durable').queue<Plan>('durable')
const note = (scene: Scene, fact: Fact): void =>
  void scene.events.push({ type: 'durable', at: scene.tick(), ...fact })

export async function startDurable(scene: Scene): Promise<void> {
  const connection = scene.connection('admin', 'durable')
  const { order, fair } = scene.world.settings
  const usual = { backoff: 'off', lockMs: HOUR_MS } as const
  const batched = await connection.createQueue<string>('batched', { ...usual, order: 'key', partitions: 2 })
  await connection.createQueue('durable', { ...usual, attempts: ATTEMPTS, order, fair })
  sentIn.set(scene, { count: 0 })
  async function handle(job: Job<Plan>): Promise<void> {
    const { id, value } = job
    const key = job.key!
    await job.step('work', () => note(scene, { what: 'stepBegun', job: id }))
    note(scene, { what: 'stepStored', job: id })
    job.publish('batched', { key, value: id })
    if (value.sleeps) await job.sleep('nap', HOUR_MS / 2)
    if (value.waits) {
      const got = await job.waitForSignal<string>('go')
      // A year may pass in the leaps of a seed.
      if (got !== undefined) note(scene, { what: 'signalGot', job: id, key, value: got })
    }
    if (job.attempt <= value.failures) throw new Error('it fails')
  }
  queueOf(scene).work(handle, { concurrency: 3, onError() {} })
  batched.workBatch(
    jobs =>
      note(scene, {
        what: 'batch',
        events: jobs.map(({ value, key, runId }) => ({ job: value, key: key!, runId })),
      }),
    { size: BATCH_SIZE, wait: 5, onError() {} },
  )
}

/** Lets all sleeps end. Under order by key they come one after the other. */
export async function finishDurable(scene: Scene): Promise<void> {
  for (;;) {
    for (const name of ['durable', 'batched']) await scene.cluster.idle(name, { withinMs: TIMEOUT_MS })
    const all = await Array.fromAsync(queueOf(scene).jobs({ state: 'all' }))
    if (all.some(({ waitsFor }) => waitsFor?.signal === null)) await scene.leap(HOUR_MS)
    else if (all.every(({ phase }) => phase !== 'running' && phase !== 'available'))
      return note(scene, {
        what: 'end',
        jobs: all.map(({ id, key, phase, waitsFor }) => ({
          job: id!,
          key: key!,
          state: phase,
          waits: waitsFor !== undefined,
        })),
      })
  }
}

function step(
  weight: number,
  run: (scene: Scene, chance: Chance) => Promise<unknown>,
  mayFailWith?: string[],
): Step {
  return {
    weight: ({ has }) => has.durable && weight,
    run: (stage, chance, call) => stage.ask(call, () => run(stage.scene, chance), mayFailWith),
  }
}

const jobIn = (scene: Scene, chance: Chance): string =>
  `durable-${chance.between(0, sentIn.get(scene)!.count + 1)}`

function signal(send: (scene: Scene, to: string, isKey: boolean, value: string) => Promise<unknown>): Step {
  async function run(scene: Scene, chance: Chance): Promise<void> {
    const isKey = chance.happens(0.5)
    const to = isKey ? chance.pick(KEYS) : jobIn(scene, chance)
    const value = `signal-${scene.tick()}`
    await send(scene, to, isKey, value)
    note(scene, { what: 'signalSent', to, value })
  }
  return step(4, run, ['WRONG_JOB_STATE'])
}

export const DURABLE: Steps = {
  'Queue.workBatch gets the events of jobs with steps': step(5, (scene, chance) => {
    const sent = sentIn.get(scene)!
    const jobs = Array.from({ length: chance.between(1, 8) }, () => {
      const value = {
        sleeps: chance.happens(0.3),
        waits: chance.happens(0.4),
        failures: chance.pick([0, 0, 1, ATTEMPTS]),
      }
      return { value, id: `durable-${sent.count++}`, key: chance.pick(KEYS) }
    })
    return queueOf(scene).sendMany(jobs)
  }),
  'Queue.sendSignal': signal((scene, to, isKey, value) =>
    queueOf(scene).sendSignal(isKey ? { key: to } : to, 'go', value, { keep: '365d' }),
  ),
  'dmq job signal': signal((scene, to, isKey, value) =>
    scene.dmq(
      'job',
      'signal',
      'durable',
      ...(isKey ? ['--key'] : []),
      to,
      '--name',
      'go',
      '--value',
      `"${value}"`,
      '--keep',
      '365d',
    ),
  ),
  'the dead jobs with steps are redriven': step(1, scene => scene.dmq('queue', 'redrive', 'durable')),
  'Queue.steps + Queue.watch': step(1, async (scene, chance) => {
    const job = jobIn(scene, chance)
    if ((await queueOf(scene).steps(job)).length === 0) return
    note(scene, { what: 'stepStored', job })
    for await (const _ of queueOf(scene).watch(job)) break
  }),
}
