// What an operator looks at while workers run, the advice that it follows, and what happens beside it.

import { type Scope, UNFINISHED } from '../history.ts'
import { HOUR_MS, QUEUES } from '../world.ts'
import { redrive, targetOf } from './changes.ts'
import { DELAY_MS } from './drafts.ts'
import type { Stage } from './stage.ts'
import type { Step, Steps } from './step.ts'

function listing(
  read: (stage: Stage, state: 'all' | 'unfinished', key: string | undefined) => Promise<string[]>,
): Step['run'] {
  return async (stage, chance, call) => {
    const { scene } = stage
    const state = chance.pick(['all', 'unfinished'] as const)
    const key = scene.world.keys.length > 0 && chance.happens(0.5) ? chance.pick(scene.world.keys) : undefined
    const scope: Scope = { key, states: state === 'all' ? undefined : UNFINISHED }
    await stage.ask(call, async () => {
      const asked = scene.tick()
      const names = await read(stage, state, key)
      scene.events.push({ type: 'listing', call, queue: 'main', scope, names, asked, heard: scene.tick() })
    })
  }
}

/** The laws judge only that it is not refused without a cause. A standstill compares what it shows. */
function lookup(
  weight: Step['weight'],
  look: (stage: Stage, queue: string, id: string, key: string) => Promise<unknown>,
): Step {
  return {
    weight,
    run(stage, chance, call) {
      const { queue, id } = targetOf(stage, chance, UNFINISHED)
      const key = chance.pick(stage.scene.world.keys) ?? 'none'
      return stage.ask(call, () => look(stage, queue, id, key), [
        'UNKNOWN_JOB',
        'JOB_FAILED',
        'JOB_REMOVED',
        'JOB_UNFINISHED',
        'RESULT_NOT_STORED',
        'ABORTED',
      ])
    },
  }
}

const PAGE = 25

export const LOOKS: Steps = {
  'Queue.jobs': {
    weight: ({ room }) => room === null && 4,
    run: listing(async ({ scene }, state, key) => {
      const names: string[] = []
      for await (const { value } of scene.queue('main').jobs({ state, ...(key !== undefined && { key }) }))
        names.push(value!.job)
      return names
    }),
  },
  'dmq job list': {
    weight: ({ room }) => room === null && 1,
    run: listing(async ({ scene }, state, key) => {
      const names: string[] = []
      const args = [
        'job',
        'list',
        'main',
        '--state',
        state,
        '--limit',
        `${4 * PAGE}`,
        ...(key === undefined ? [] : ['--key', key]),
      ]
      for (let after: string[] | null = []; after !== null;) {
        const { jobs, next }: { jobs: { record: { value: string } }[]; next: string | null } =
          await scene.dmq(...args, ...after)
        names.push(...jobs.map(({ record }) => JSON.parse(record.value).job))
        after = next === null ? null : ['--after', next]
      }
      return names
    }),
  },
  'Queue.job + dmq job show + dmq job wait': lookup(
    () => 0.6,
    async ({ scene }, queue, id) => {
      await scene.queue(queue).job(id)
      await scene.dmq('job', 'show', queue, id, '--id')
      await scene.dmq('job', 'wait', queue, id, '--id', '--wait', '1ms')
    },
  ),
  'Queue.log + Queue.result + Queue.events + dmq job log + dmq job events': lookup(
    () => 0.5,
    async ({ scene }, queue, id) => {
      const own = scene.queue(queue)
      const signal = AbortSignal.timeout(1)
      await Promise.all([
        own.log(id),
        own.events({ signal }),
        scene.dmq('job', 'events', queue, '--no-follow'),
      ])
      await scene.dmq('job', 'log', queue, id)
      await own.result(id, { signal })
    },
  ),
  'Queue.flow + Queue.children': lookup(
    ({ has }) => has.flows && 0.5,
    ({ scene }, queue, id) => Promise.all([scene.queue(queue).flow(id), scene.queue(queue).children(id)]),
  ),
  'Queue.key + Queue.keys': lookup(
    () => 0.6,
    ({ scene }, queue, _, key) => Promise.all([scene.queue(queue).key(key), scene.queue(queue).keys()]),
  ),
  'Queue.repeats + dmq queue list + dmq queue describe + dmq queue delete': lookup(
    () => 0.4,
    ({ scene }, queue) =>
      // Without --yes it only shows what it would delete.
      Promise.all([
        scene.queue(queue).repeats(),
        scene.dmq('queue', 'list'),
        scene.dmq('queue', 'describe', queue),
        scene.dmq('queue', 'delete', queue),
      ]),
  ),
  'dmq queue receive': lookup(
    () => 0.4,
    ({ scene }, queue) => scene.dmq('queue', 'receive', queue),
  ),
  'dmq explain, and its advice': {
    weight: () => 3,
    async run(stage, chance, call) {
      const queue = chance.pick(['main', ...QUEUES])
      const { findings }: { findings: { remedy?: string }[] } = await stage.scene.dmq(
        'explain',
        'queue',
        queue,
      )
      const advice = findings.map(({ remedy }) => remedy).join(' ')
      if (advice.includes(`dmq queue resume ${queue}`))
        await stage.act(chance, () => [
          { call, queue, effect: 'limit', scope: { id: '' } },
          () => stage.scene.dmq('queue', 'resume', queue).then(() => ({})),
        ])
      if (advice.includes(`dmq queue redrive ${queue}`))
        await stage.act(chance, () => [
          { call: `${call}: redrive`, queue, effect: 'retry', scope: { states: ['dead'] } },
          () => redrive(stage, queue),
        ])
    },
  },
  'Queue.counts + dmq queue keys + dmq cron list, at a standstill': {
    weight: () => 5,
    run: (stage, chance) => stage.standStill({ isClose: true, hasMetrics: chance.happens(0.05) }),
  },
  'Worker.pause + Worker.resume': {
    weight: () => 4,
    run: (stage, chance) => stage.pauseWorkersFor(chance.between(1, 4)),
  },
  'Queue.work + Worker.stop': {
    weight: () => 1,
    run: ({ workers, scene }, chance) => workers.restart(chance.between(0, scene.world.workers.length - 1)),
  },
  'the workers catch up': {
    weight: ({ room }) => (room === null ? 3 : 10),
    run: stage => stage.catchUp(),
  },
  'time passes': {
    weight: () => 5,
    run: ({ scene }, chance) =>
      scene.leap(chance.pick([100_000, 100_000, 600_000, 1.3 * HOUR_MS, 1.1 * DELAY_MS])),
  },
  'locks end, and the handlers that have hung go on': {
    weight: ({ has }) => has.hangs && 2,
    async run({ scene, workers }) {
      await scene.leap(1.3 * HOUR_MS, true)
      workers.endHangs()
    },
  },
}
