// What a seed draws before it begins. Each feature is absent in most seeds, or the rare ones would never get their turn.

import type { Chance } from '../harness/chance.ts'

/** By so much the clock of a sender may be wrong. */
export const CLOCK_OFF_MS = 600_000
export const HOUR_MS = 3_600_000

/** The operator's own queues. Children go to both. */
export const QUEUES = ['main', 'side'] as const

/** Queues of other teams, with their topics. Nobody works `team`, and the others have a worker that never pauses. */
export const READERS = { audit: 'main', team: 'main', 'feed-a': 'feed', 'feed-b': 'feed' } as const

/** Of the worker that takes the events of the jobs with steps. */
export const BATCH_SIZE = 4

export type Library = 'dmq-queue' | 'bullmq'

export type Settings = {
  readonly partitions: number
  readonly attempts: number
  readonly backoff: 'off' | 'fixed'
  readonly order?: 'key'
  readonly fair?: true
  readonly rate?: string
  readonly maxRunning?: number
  readonly maxRunningPerKey?: number
  readonly ratePerKey?: string
  readonly maxJobsPerKey?: number
  readonly historyMax?: number
}

export type WorkerPlan = {
  readonly library: Library
  readonly queues: readonly string[]
  readonly concurrency: number
  readonly prefetch: number
}

export type World = {
  /** The library that creates the queues, and those that send. */
  readonly owner: Library
  readonly senders: readonly Library[]
  readonly workers: readonly WorkerPlan[]
  readonly brokers: number
  /** Of the queue `main`. */
  readonly settings: Settings
  /** Empty: no job has a key. */
  readonly keys: readonly string[]
  /** The weight of the first key. */
  readonly weight: number
  /** For how many more jobs `main` has room, on a node that it has nearly filled. Null: memory is plenty. */
  readonly room: number | null
  readonly has: Readonly<Record<Feature, boolean>>
}

/** With the probability of each, where the rest of the world allows it. */
const FEATURES = {
  failures: 0.75,
  delays: 0.35,
  priorities: 0.25,
  flows: 0.5,
  cron: 0.25,
  sharedIds: 0.2,
  records: 0.35,
  clocksOff: 0.4,
  permissions: 0.2,
  limits: 0.35,
  holds: 0.25,
  hangs: 0.2,
  oddResults: 0.2,
  noHistory: 0.12,
  backlogs: 0.5,
  tracing: 0.15,
  restores: 0.3,
  deletions: 0.25,
  newSettings: 0.25,
}
export type Feature = keyof typeof FEATURES | 'teams' | 'smallSteps' | 'durable'

/** A send takes these too. */
const ODD_KEYS = ['', 'k'.repeat(1_200), 'ü "/?&=']

export function drawWorld(chance: Chance): World {
  const room = chance.happens(0.035) ? chance.between(1_500, 6_000) : null
  const libraries: Library[] =
    room !== null || chance.happens(0.6)
      ? ['dmq-queue']
      : chance.pick([['bullmq'], ['bullmq', 'dmq-queue'], ['dmq-queue', 'bullmq']])
  const owner = libraries[0]!
  const keys = chance.happens(0.7) ? drawKeys(chance, libraries) : []
  const settings = drawSettings(chance, { owner, hasKeys: keys.length > 0, isFull: room !== null })

  const has = Object.fromEntries(
    Object.entries(FEATURES).map(([name, probability]) => [name, chance.happens(probability)]),
  ) as Record<Feature, boolean>
  has.flows = room !== null || has.flows
  has.priorities &&= settings.order === undefined
  has.permissions &&= room === null

  const workers = Array.from({ length: chance.between(1, 3) }, (): WorkerPlan => {
    const library = chance.pick(libraries)
    const isOwn = library === 'dmq-queue'
    return {
      library,
      queues: isOwn && chance.happens(0.25) ? QUEUES : ['main'],
      concurrency: room === null ? chance.pick([1, 2, 4, 8]) : 32,
      prefetch: isOwn && chance.happens(0.3) ? chance.between(1, 5) : 0,
    }
  })
  workers.push({ library: chance.pick(libraries), queues: ['side'], concurrency: 4, prefetch: 0 })
  const weight = settings.fair && chance.happens(0.5) ? chance.pick([5, 10]) : 1
  const brokers = room === null && chance.happens(0.08) ? 3 : 1
  has.teams = chance.happens(0.35) && room === null
  // The topic that other teams read outlasts `main`. BullMQ makes no queue on a topic that exists, and a restore changes none.
  has.deletions &&= room === null && !(has.teams && owner === 'bullmq')
  has.restores &&= room === null && !has.teams && !has.permissions
  // With them the few jobs of a seed pass each cap, page and wait inside a node.
  has.smallSteps = chance.happens(0.5) && room === null
  // Then its keys are parked all the time.
  has.records ||= has.smallSteps && (settings.fair === true || settings.order === 'key')
  has.durable = chance.happens(0.35) && room === null
  return { owner, senders: libraries, workers, brokers, settings, keys, weight, room, has }
}

function drawKeys(chance: Chance, libraries: readonly Library[]): string[] {
  const keys = Array.from({ length: chance.pick([1, 2, 3, 6]) }, (_, i) => `k${i}`)
  // BullMQ's groups have rules of their own.
  return !libraries.includes('bullmq') && chance.happens(0.15) ? [...keys, chance.pick(ODD_KEYS)] : keys
}

type Frame = { owner: Library; hasKeys: boolean; isFull: boolean }

/** A rate is either too high to matter, or so low that only a leap of the clock lets jobs pass. */
function drawSettings(chance: Chance, { owner, hasKeys, isFull }: Frame): Settings {
  const maybe = <T extends object>(probability: number, draw: () => T): T | undefined =>
    !isFull && chance.happens(probability) ? draw() : undefined
  const byKey = (probability: number): number => (hasKeys ? probability : 0)
  const limits = {
    ...maybe(0.08, () => ({ rate: chance.pick(['1000/s', '600/1h']) })),
    ...maybe(0.1, () => ({ maxRunning: chance.between(1, 4) })),
    ...(maybe(byKey(0.3), () => ({ order: 'key' as const })) ??
      maybe(byKey(0.2), () => ({ maxRunningPerKey: chance.between(1, 3) }))),
    ...maybe(byKey(0.35), () => ({ fair: true as const })),
    ...maybe(byKey(0.2), () => ({ ratePerKey: chance.pick(['100/s', '300/s', '60/1h']) })),
    ...maybe(byKey(0.2), () => ({ maxJobsPerKey: chance.pick([3, 10, 40]) })),
  }
  return {
    partitions: limits.rate || limits.maxRunning || owner === 'bullmq' ? 1 : chance.pick([1, 1, 3]),
    attempts: owner === 'bullmq' ? 100 : chance.pick([1, 2, 3, 3, 3, 100]),
    backoff: chance.pick(['off', 'off', 'fixed']),
    ...limits,
    ...maybe(0.06, () => ({ historyMax: chance.between(2, 20) })),
  }
}

export function hasSchedulers({ has, senders }: World): boolean {
  return has.cron && senders.includes('bullmq')
}

/** True if the queue keeps count of each key. */
export function listsKeys({ fair, ratePerKey, maxJobsPerKey }: Settings): boolean {
  return (fair ?? ratePerKey ?? maxJobsPerKey) !== undefined
}

/** True if the seed begins with a contest of keys: one has a weight, and no limit decides among them. */
export function hasContest({ weight, settings }: World): boolean {
  const { order, rate, maxRunningPerKey, ratePerKey, maxJobsPerKey } = settings
  return weight > 1 && (order ?? rate ?? maxRunningPerKey ?? ratePerKey ?? maxJobsPerKey) === undefined
}

/** Returns the most jobs of a queue that its workers hold at a time. A worker of BullMQ fetches ahead for its slots. */
export function capacityOf({ workers }: World, queue: string): number {
  return workers
    .filter(({ queues }) => queues.includes(queue))
    .reduce((sum, one) => sum + 2 * one.concurrency + one.prefetch, 0)
}

export function worldText({ has, settings, workers, keys, ...world }: World): string {
  const features = Object.keys(has).filter(name => has[name as Feature])
  const shown = workers.map(
    one => `${one.library} ${one.queues.join('+')} ${one.concurrency}+${one.prefetch}`,
  )
  return `${JSON.stringify({ ...world, keys: keys.length, ...settings })}; ${features.join(', ')}; workers: ${shown.join(', ')}`
}
