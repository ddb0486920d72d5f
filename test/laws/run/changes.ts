// What an operator does to jobs.

import type { PurgeOptions } from '../../../packages/dmq-queue/src/index.ts'
import type { Chance } from '../../harness/chance.ts'
import { type Intent, type Job, type Report, type Scope, STATES, type State, UNFINISHED } from '../history.ts'
import type { World } from '../world.ts'
import { DELAY_MS, LOTS } from './drafts.ts'
import type { User } from './scene.ts'
import type { Stage } from './stage.ts'
import { hasBullmq, type Step, type Steps } from './step.ts'

const NOT_ALLOWED = ['TOPIC_AUTHORIZATION_FAILED', 'GROUP_AUTHORIZATION_FAILED']
/** Of a call that names a job by its id. */
const NOT_THAT_JOB = ['UNKNOWN_JOB', 'AMBIGUOUS_JOB', 'JOB_ID_TAKEN']

// One job.

/** On so many kinds of jobs one step makes its call. */
const KINDS_MAX = 4

type Target = { readonly queue: string; readonly id: string }

/** Operators go for what a list has shown them, and mostly for what is in trouble. */
export function targetOf(
  { scene, lastStandstill }: Stage,
  chance: Chance,
  states: readonly State[],
  isWanted = (_: Job) => true,
): Target {
  const known = [...scene.jobs.values()].filter(
    job =>
      job.id !== null &&
      job.way !== 'cron' &&
      job.queue in (lastStandstill?.views ?? { main: 0, side: 0 }) &&
      isWanted(job),
  )
  const listed = Object.values(lastStandstill?.views ?? {}).flatMap(({ jobs }) =>
    jobs.filter(({ state }) => states.includes(state)),
  )
  const names = new Set(listed.map(({ name }) => name))
  const shown = known.filter(({ name }) => names.has(name))
  const choices = shown.length > 0 && chance.happens(0.7) ? shown : known.slice(-20)
  const { queue, id } = chance.pick(choices) ?? { queue: 'main', id: 'none' }
  return { queue, id: id! }
}

function userOf({ has }: World, chance: Chance): User {
  return has.permissions && chance.happens(0.5) ? 'clerk' : 'admin'
}

type Single = Pick<
  Intent,
  'effect' | 'takesDescendants' | 'isForDelayed' | 'isPartial' | 'isOfBullmq' | 'mayFailWith'
> & {
  readonly weight: Step['weight']
  readonly states: readonly State[]
  readonly isWanted?: (stage: Stage, job: Job) => boolean
  readonly run: (stage: Stage, queue: string, id: string, user: User, chance: Chance) => Promise<Report>
}

/** A call on one job, which other steps can make on a job of their choice. */
export type SingleStep = Step & {
  readonly effect: Intent['effect']
  readonly isWanted: (stage: Stage, job: Job) => boolean
  readonly on: (stage: Stage, chance: Chance, call: string, target: Target) => [Intent, () => Promise<Report>]
}

function single({
  weight,
  states,
  isWanted = () => true,
  run,
  mayFailWith = [],
  ...intent
}: Single): SingleStep {
  const on: SingleStep['on'] = (stage, chance, call, { queue, id }) => {
    const user = call.startsWith('Queue.') ? userOf(stage.scene.world, chance) : 'admin'
    const codes = [...NOT_THAT_JOB, ...mayFailWith, ...(user === 'admin' ? [] : NOT_ALLOWED)]
    return [
      { ...intent, call, queue, scope: { id }, mayFailWith: codes },
      () => run(stage, queue, id, user, chance),
    ]
  }
  return {
    weight,
    effect: intent.effect,
    isWanted,
    on,
    async run(stage, chance, call) {
      const wants = (job: Job): boolean => isWanted(stage, job)
      // A standstill of a full node takes long.
      if (stage.scene.world.room !== null || chance.happens(0.5))
        return stage.act(chance, () => on(stage, chance, call, targetOf(stage, chance, states, wants)))
      if (chance.happens(0.5)) await stage.catchUp()
      await stage.standStill()
      for (const target of oneOfEachKind(stage, chance, states, wants).take(KINDS_MAX))
        await stage.actAtStandstill(...on(stage, chance, call, target))
    },
  }
}

/**
 * Among all jobs a dead child or a delayed parent is too rare to be drawn. So this yields a job for each state and place in a flow,
 * each from the standstill that is the last by then.
 */
function* oneOfEachKind(
  stage: Stage,
  chance: Chance,
  states: readonly State[],
  isWanted: (job: Job) => boolean,
): Generator<Target> {
  for (const met = new Set<string>(); ;) {
    const jobs = listedJobs(stage).filter(({ job, state }) => states.includes(state) && isWanted(job))
    const kinds = Map.groupBy(
      jobs,
      ({ job, state }) => `${state} ${job.parent === null} ${isParent(stage, job)}`,
    )
    const kind = chance.pick([...new Set(kinds.keys()).difference(met)])
    if (kind === undefined) return
    met.add(kind)
    const { queue, id } = chance.pick(kinds.get(kind)!).job
    yield { queue, id: id! }
  }
}

/** Returns the jobs of the last standstill whose ids their senders know. */
export function listedJobs({ scene, lastStandstill }: Stage): { job: Job; state: State }[] {
  return Object.values(lastStandstill?.views ?? {})
    .flatMap(({ jobs }) => jobs)
    .flatMap(({ name, state }) => {
      const job = scene.jobs.get(name)
      return job === undefined || job.id === null ? [] : { job, state }
    })
}

export const isParent = ({ scene }: Stage, { name }: Job): boolean => scene.jobs.has(`${name}/0`)
const REMOVE = { effect: 'remove', takesDescendants: true, states: STATES } as const
const RETRY = { effect: 'retry', states: ['dead', 'dead', 'retrying', 'scheduled'] } as const
const CANCEL = { effect: 'cancel', takesDescendants: true, states: ['blocked'], isWanted: isParent } as const
const MOVE = { effect: 'move', states: ['scheduled'], isPartial: true } as const
/** BullMQ has errors of its own for a job that is locked, or is in another state. */
const OF_BULLMQ = {
  isOfBullmq: true,
  isPartial: true,
  weight: (world: World) => hasBullmq(world) && 1,
  isWanted: (_: Stage, { way }: Job) => way === 'bullmq',
} as const

function ofBullmqJob(act: (job: import('bullmq').Job) => Promise<unknown>): Single['run'] {
  return async ({ scene }, queue, id) => {
    const job = await scene.bullQueue(queue).getJob(id)
    return job === undefined
      ? { isChanged: false }
      : act(job).then(
          () => ({}),
          () => ({}),
        )
  }
}

export const SINGLE: Readonly<Record<string, SingleStep>> = {
  'Queue.remove': single({
    ...REMOVE,
    weight: () => 3,
    run: async ({ scene }, queue, id, user) => ({ isChanged: await scene.queue(queue, user).remove(id) }),
  }),
  'dmq job remove ID': single({
    ...REMOVE,
    weight: () => 1,
    run: ({ scene }, queue, id) => scene.dmq('job', 'remove', queue, id, '--id').then(changeIn),
  }),
  'Queue.retry': single({
    ...RETRY,
    weight: () => 4,
    run: async ({ scene }, queue, id, user) => ({ isChanged: await scene.queue(queue, user).retry(id) }),
  }),
  'dmq job retry ID': single({
    ...RETRY,
    weight: () => 2,
    run: ({ scene }, queue, id) => scene.dmq('job', 'retry', queue, id, '--id').then(changeIn),
  }),
  'Queue.cancelFlow': single({
    ...CANCEL,
    weight: ({ has }) => has.flows && 4,
    run: async ({ scene }, queue, id, user) => ({ isChanged: await scene.queue(queue, user).cancelFlow(id) }),
  }),
  'dmq job cancel-flow': single({
    ...CANCEL,
    weight: ({ has }) => has.flows && 2,
    run: ({ scene }, queue, id) => scene.dmq('job', 'cancel-flow', queue, id).then(changeIn),
  }),
  'Queue.cancel': single({
    ...MOVE,
    effect: 'remove',
    isForDelayed: true,
    states: ['scheduled', 'blocked'],
    isWanted: (_, { isDelayed }) => isDelayed,
    weight: ({ has }) => has.delays && (has.flows ? 8 : 3),
    run: ({ scene }, queue, id) =>
      scene
        .queue(queue)
        .cancel(id)
        .then(() => ({})),
  }),
  'Queue.reschedule': single({
    ...MOVE,
    weight: ({ has }) => has.delays && 1,
    run: ({ scene }, queue, id, _, chance) =>
      scene
        .queue(queue)
        .reschedule(id, { delayMs: chance.pick([0, DELAY_MS]) })
        .then(() => ({})),
  }),
  'dmq job reschedule': single({
    ...MOVE,
    weight: ({ has }) => has.delays && 0.5,
    run: ({ scene }, queue, id) =>
      scene.dmq('job', 'reschedule', queue, id, '--delay', `${DELAY_MS}ms`).then(() => ({})),
  }),
  'BullMQ Queue.remove': single({
    ...REMOVE,
    ...OF_BULLMQ,
    run: async ({ scene }, queue, id) =>
      scene
        .bullQueue(queue)
        .remove(id)
        .then(() => ({})),
  }),
  'BullMQ Job.remove': single({ ...REMOVE, ...OF_BULLMQ, run: ofBullmqJob(job => job.remove()) }),
  'BullMQ Job.removeUnprocessedChildren': single({
    ...REMOVE,
    ...OF_BULLMQ,
    states: ['blocked'],
    weight: world => hasBullmq(world) && world.has.flows && 1,
    run: ofBullmqJob(job => job.removeUnprocessedChildren()),
  }),
  'BullMQ Job.retry': single({ ...RETRY, ...OF_BULLMQ, run: ofBullmqJob(job => job.retry('failed')) }),
  'BullMQ Job.promote': single({ ...MOVE, ...OF_BULLMQ, run: ofBullmqJob(job => job.promote()) }),
  'BullMQ Job.changeDelay': single({
    ...MOVE,
    ...OF_BULLMQ,
    run: ofBullmqJob(job => job.changeDelay(DELAY_MS)),
  }),
  'BullMQ Job.changePriority': single({
    ...MOVE,
    ...OF_BULLMQ,
    states: ['available'],
    weight: world => hasBullmq(world) && world.has.priorities && 1,
    run: ofBullmqJob(job => job.changePriority({ priority: 2 })),
  }),
}

function changeIn({ isChanged }: { isChanged: boolean }): Report {
  return { isChanged }
}

// Many jobs.

function queueOf(chance: Chance): string {
  return chance.happens(0.85) ? 'main' : 'side'
}

/** The jobs that fill a node are scheduled ones, and are to stay. */
function stateOf({ room }: World, chance: Chance, states: readonly (State | undefined)[]): State | undefined {
  return chance.pick(
    room === null ? states : states.filter(state => state !== undefined && state !== 'scheduled'),
  )
}

function purgedBy(state: State | undefined): readonly State[] {
  return state === undefined ? UNFINISHED : state === 'available' ? ['available', 'blocked'] : [state]
}

function filterOf({ keys }: World, chance: Chance, probability: number): Scope {
  if (!chance.happens(probability)) return {}
  return keys.length > 0 && chance.happens(0.7) ? { key: chance.pick(keys) } : { lot: chance.pick(LOTS) }
}

function flagsOf({ key, lot }: Scope, chance: Chance): string[] {
  if (key !== undefined) return ['--key', key]
  return lot === undefined
    ? []
    : chance.pick([
        ['--search', lot],
        ['--where', `lot = "${lot}"`],
      ])
}

const PURGED = [
  undefined,
  undefined,
  undefined,
  'available',
  'retrying',
  'blocked',
  'scheduled',
  'running',
  'dead',
  'completed',
] as const

export function redrive({ scene }: Stage, queue: string, ...flags: string[]): Promise<Report> {
  return scene.dmq('queue', 'redrive', queue, ...flags).then(({ reopened }) => ({ count: reopened }))
}

function ofBullmqQueue(
  effect: Intent['effect'],
  draw: (chance: Chance) => [readonly State[], (queue: import('bullmq').Queue) => Promise<unknown>],
  weight = 0.7,
): Step {
  return {
    weight: world => hasBullmq(world) && weight,
    run: (stage, chance, call) =>
      stage.act(chance, () => {
        const queue = queueOf(chance)
        const [states, act] = draw(chance)
        return [
          { call, queue, effect, scope: { states }, isOfBullmq: true, isPartial: true },
          () => act(stage.scene.bullQueue(queue)).then(() => ({})),
        ]
      }),
  }
}

const BULK: Steps = {
  'Queue.purge': {
    weight: () => 3,
    run: (stage, chance, call) =>
      stage.act(chance, () => {
        const { world } = stage.scene
        const queue = queueOf(chance)
        const user = userOf(world, chance)
        const state = stateOf(world, chance, PURGED)
        const key = world.keys.length > 0 && chance.happens(0.6) ? chance.pick(world.keys) : undefined
        // A program may have the id of its customer in a variable that is not set.
        const isKeyUnset = key !== undefined && world.room === null && chance.happens(0.08)
        const options: PurgeOptions = {
          ...(state !== undefined && { state }),
          ...(key !== undefined && { key: isKeyUnset ? undefined : key }),
        }
        const mayFailWith = [
          ...(user === 'admin' ? [] : NOT_ALLOWED),
          ...(isKeyUnset ? ['INVALID_ARGUMENT'] : []),
        ]
        const scope = { states: purgedBy(state), key: options.key }
        return [
          { call, queue, effect: 'remove', scope, mayFailWith, mustFail: isKeyUnset },
          async () => ({ count: await stage.scene.queue(queue, user).purge(options) }),
        ]
      }),
  },
  'dmq queue purge': {
    weight: () => 2.5,
    run: (stage, chance, call) =>
      stage.act(chance, () => {
        const { world } = stage.scene
        const queue = queueOf(chance)
        const state = stateOf(
          world,
          chance,
          PURGED.filter(one => one !== 'completed'),
        )
        const drawn = filterOf(world, chance, 0.6)
        // It searches only among dead jobs.
        const filter = state === 'dead' ? drawn : { key: drawn.key }
        const args = [...(state ? ['--state', state] : []), ...flagsOf(filter, chance)]
        const isPreview = chance.happens(0.1)
        return [
          {
            call,
            queue,
            effect: isPreview ? 'none' : 'remove',
            scope: { ...filter, states: purgedBy(state) },
          },
          () =>
            stage.scene
              .dmq('queue', 'purge', queue, ...args, ...(isPreview ? [] : ['--yes']))
              .then(({ jobs, scheduled, dead, completed = 0 }) => ({
                count: jobs + scheduled + dead + completed,
              })),
        ]
      }),
  },
  'dmq job remove': {
    weight: () => 1.5,
    run: (stage, chance, call) =>
      stage.act(chance, () => {
        const { world } = stage.scene
        const queue = queueOf(chance)
        const state = stateOf(world, chance, [undefined, ...STATES])
        const filter = filterOf(world, chance, state === undefined ? 1 : 0.6)
        const args = ['--state', state ?? 'unfinished', ...flagsOf(filter, chance), '--yes']
        return [
          { call, queue, effect: 'remove', scope: { ...filter, states: state ? [state] : UNFINISHED } },
          () => stage.scene.dmq('job', 'remove', queue, ...args).then(({ changed }) => ({ count: changed })),
        ]
      }),
  },
  'dmq job retry': {
    weight: () => 2,
    run: (stage, chance, call) =>
      stage.act(chance, () => {
        const { world } = stage.scene
        const queue = queueOf(chance)
        const state = stateOf(world, chance, ['dead', 'dead', 'retrying', 'scheduled'])!
        const filter = filterOf(world, chance, 0.4)
        const args = ['--state', state, ...flagsOf(filter, chance)]
        return [
          { call, queue, effect: 'retry', scope: { ...filter, states: [state] } },
          () => stage.scene.dmq('job', 'retry', queue, ...args).then(({ changed }) => ({ count: changed })),
        ]
      }),
  },
  'dmq queue redrive': {
    weight: () => 3,
    run: (stage, chance, call) =>
      stage.act(chance, () => {
        const queue = queueOf(chance)
        const filter = filterOf(stage.scene.world, chance, 0.3)
        return [
          { call, queue, effect: 'retry', scope: { ...filter, states: ['dead'] } },
          () => redrive(stage, queue, ...flagsOf(filter, chance)),
        ]
      }),
  },
  'BullMQ Queue.drain': ofBullmqQueue('remove', chance => [
    UNFINISHED,
    queue => queue.drain(chance.happens(0.5)),
  ]),
  'BullMQ Queue.clean': ofBullmqQueue('remove', chance => {
    const [type, states] = chance.pick([
      ['completed', ['completed']],
      ['failed', ['dead']],
      ['wait', UNFINISHED],
      ['delayed', UNFINISHED],
    ] as const)
    return [states, queue => queue.clean(0, 0, type)]
  }),
  'BullMQ Queue.obliterate': ofBullmqQueue(
    'remove',
    () => [STATES, queue => queue.obliterate({ force: true })],
    0.2,
  ),
  'BullMQ Queue.retryJobs': ofBullmqQueue('retry', () => [['dead'], queue => queue.retryJobs()]),
  'BullMQ Queue.promoteJobs': ofBullmqQueue('move', () => [
    ['scheduled', 'retrying'],
    queue => queue.promoteJobs(),
  ]),
}

// Limits and settings.

function limit(weight: Step['weight'], run: (stage: Stage, chance: Chance) => Promise<unknown>): Step {
  return {
    weight: world => world.has.limits && weight(world),
    run: (stage, chance, call) =>
      stage.act(chance, () => [
        { call, queue: 'main', effect: 'limit', scope: { id: '' } },
        () => run(stage, chance).then(() => ({})),
      ]),
  }
}

const hasKeys = (world: World): boolean => world.keys.length > 0

const SETTINGS: Steps = {
  'Queue.pause + Queue.resume': limit(
    () => 1.5,
    ({ scene }, chance) => scene.queue('main')[chance.pick(['pause', 'resume', 'resume'] as const)](),
  ),
  'dmq queue pause + dmq queue resume': limit(
    () => 1,
    ({ scene }, chance) => scene.dmq('queue', chance.pick(['pause', 'resume', 'resume']), 'main'),
  ),
  'BullMQ Queue.pause + BullMQ Queue.resume': limit(
    world => hasBullmq(world) && 1,
    ({ scene }, chance) => scene.bullQueue('main')[chance.pick(['pause', 'resume', 'resume'] as const)](),
  ),
  'dmq queue limit': limit(
    () => 1,
    ({ scene }, chance) => {
      const flags = [
        ['--rate', '1000/s'],
        ['--max-running', '4'],
        ...(hasKeys(scene.world)
          ? [
              ['--max-jobs-per-key', '3'],
              ['--rate-per-key', '200/s'],
            ]
          : []),
      ]
      return scene.dmq('queue', 'limit', 'main', ...chance.pick(flags))
    },
  ),
  'Queue.setKey': limit(
    world => hasKeys(world) && 3,
    ({ scene }, chance) =>
      scene
        .queue('main')
        .setKey(
          chance.pick(scene.world.keys),
          chance.pick([
            { isPaused: true },
            { isPaused: false },
            { maxJobs: 2 },
            { maxRunning: scene.world.settings.order === undefined ? 2 : 1 },
            { resets: true },
          ]),
        ),
  ),
  'dmq queue set-key': limit(
    world => hasKeys(world) && 1,
    ({ scene }, chance) =>
      scene.dmq(
        'queue',
        'set-key',
        'main',
        '--key',
        chance.pick(scene.world.keys),
        chance.pick(['--pause', '--resume', '--reset']),
      ),
  ),
}

export const CHANGES: Steps = { ...SINGLE, ...BULK, ...SETTINGS }
