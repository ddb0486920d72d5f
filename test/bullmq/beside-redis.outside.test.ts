// The same seeded, random calls of BullMQ on Redis and on DMQ: from several clients, with clocks that are off, and near DMQ's limits.
// Only DMQ has outages, and they must not show.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { inspect, isDeepStrictEqual } from 'node:util'
import { crc32 } from 'node:zlib'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { Chance } from '../harness/chance.ts'
import { peerClient } from '../harness/queue-peers.ts'
import { type Redis, startRedis } from '../harness/redis.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'
import { RandomFlows } from './random-flows.ts'

const SEEDS = Number(process.env.DMQ_TEST_SEEDS ?? 24)
const STEPS = 150
const FLOW_STEPS = 80
const STATES = ['waiting', 'prioritized', 'delayed', 'active', 'completed', 'failed'] as const
const EVENTS = [
  'added',
  'waiting',
  'delayed',
  'active',
  'progress',
  'completed',
  'failed',
  'retries-exhausted',
  'removed',
  'duplicated',
  'deduplicated',
  'cleaned',
  'paused',
  'resumed',
  'drained',
  'end',
]

const folder = mkdtempSync(join(tmpdir(), 'dmq-beside-redis-'))
let scene: Scene
let redis: Redis
before(async () => {
  ;[scene, redis] = await Promise.all([Scene.start(), startRedis(folder, { syncs: false })])
})
after(async () => {
  await scene?.[Symbol.asyncDispose]()
  await redis?.server.end('SIGKILL')
  rmSync(folder, { recursive: true })
})

function shortened(value: unknown): unknown {
  const json = JSON.stringify(value) ?? ''
  return json.length < 200 ? value : `${json.slice(0, 40)}, of ${json.length}: ${crc32(json)}`
}

/** Without times, which differ. */
function shown(job: any): unknown {
  if (job == null) return null
  const {
    id,
    name,
    data,
    priority,
    progress,
    attemptsMade,
    attemptsStarted,
    returnvalue,
    failedReason,
    stacktrace,
    deduplicationId,
  } = job
  const times = [job.processedOn, job.finishedOn].map(Boolean)
  return {
    id,
    name,
    data: shortened(data),
    priority,
    progress: shortened(progress),
    attemptsMade,
    attemptsStarted,
    returnvalue: shortened(returnvalue),
    failedReason: shortened(failedReason),
    stacks: stacktrace?.length,
    deduplicationId,
    times,
  }
}

/** Jobs are fetched by hand, and no delay ends by itself, so both systems must do exactly the same. */
async function play(
  apps: readonly Application[],
  beforeStep: (chance: Chance) => void,
  name: string,
  seed: number,
  isOldest: boolean,
): Promise<{ steps: unknown[]; events: string[] }> {
  const chance = new Chance(seed)
  const outages = new Chance(-seed)
  const queues = apps.map(app => app.queue(name))
  const workers = apps.map(app => app.worker(name, null, { lockDuration: HOUR_MS }))
  await Promise.all(queues.map(one => one.waitUntilReady()))
  const [watched] = queues
  let queue = watched
  const reader = await apps[0]!.events(name, { lastEventId: '0' })
  const events: string[] = []
  for (const event of EVENTS)
    reader.on(event, ({ delay: _, ...facts }: any) =>
      events.push(
        `${event} ${event === 'drained' ? '' : JSON.stringify(shortened(Object.entries(facts).sort()))}`,
      ),
    )

  const ids = ['unknown']
  const held: any[] = []
  const someId = () => ids[Math.max(0, ids.length - chance.between(1, 8))]!
  const onSome = (act: (job: any) => unknown) => async () => act(await queue.getJob(someId()))
  const onHeld = (act: (job: any) => unknown) => () =>
    held.length > 0 && act(held.splice(chance.between(0, held.length - 1), 1)[0])
  // Jobs that are due or finished in one millisecond have no order in Redis.
  let hours = 0
  const later = () => ++hours * HOUR_MS
  const nextMs = (now = Date.now()) => until('the next millisecond', async () => Date.now() > now + 1)
  const ballast = (...lengths: number[]) => (chance.happens(0.1) ? '"é'.repeat(chance.pick(lengths) / 4) : '')
  const options = () => ({
    ...(chance.happens(0.3) && { priority: chance.between(1, 3) }),
    ...(chance.happens(0.25) && { delay: later() }),
    ...(chance.happens(0.2) && { jobId: `own-${chance.between(1, 4)}` }),
    ...(chance.happens(0.4) && {
      attempts: chance.between(2, 3),
      ...(chance.happens(0.3) && { backoff: later() }),
    }),
    ...(chance.happens(0.2) && {
      deduplication: { id: `key-${chance.between(1, 2)}`, replace: chance.happens(0.3) },
    }),
    ...(chance.happens(0.2) && {
      removeOnComplete: chance.pick([true, 2]),
      removeOnFail: chance.pick([true, false, 1]),
    }),
  })
  const add = async () =>
    ids.push(
      (
        await queue.add(
          chance.pick(['a', 'b']),
          { n: ids.length, text: ballast(2_000, 1_000_000) },
          options(),
        )
      ).id,
    ) && ids.at(-1)
  const take = async () => {
    const job = await chance.pick(workers).getNextJob(`token-${ids.length}`, { block: false })
    if (job !== undefined) held.push(job)
    return shown(job)
  }
  const complete = onHeld(job =>
    job
      .moveToCompleted({ of: job.id, text: ballast(2_000, 200_000, 1_000_000) }, job.token, false)
      .then(() => nextMs()),
  )
  const fail = onHeld(job =>
    job.moveToFailed(new Error(`no ${job.id}${ballast(12_000)}`), job.token, false).then(() => nextMs()),
  )
  const givenBack = new Map<number, string>()
  const calls: Record<string, () => unknown> = {
    postpone: onHeld(job => job.moveToDelayed(Date.now() + later(), job.token)),
    giveBack: onHeld(async job => {
      // Redis gives such jobs of one priority the same score, and so orders them by the text of their ids.
      const priority = (await queue.getJob(job.id))?.priority ?? 0
      const other = givenBack.get(priority)
      if (other !== undefined && (await queue.getJobState(other)) === 'prioritized') return null
      if (priority > 0) givenBack.set(priority, job.id)
      return job.moveToWait(job.token)
    }),
    progress: onSome(job => job?.updateProgress({ at: ids.length, text: ballast(20_000) })),
    log: onSome(job => job?.log(`line ${ids.length}${ballast(40_000)}`)),
    logs: () => queue.getJobLogs(someId(), 0, chance.pick([-1, 0]), chance.happens(0.5)),
    update: onSome(job => job?.updateData({ changed: ids.length })),
    promote: onSome(job => job?.promote()),
    changeDelay: onSome(job => job?.changeDelay(later())),
    changePriority: onSome(job => job?.changePriority({ priority: chance.between(0, 3) })),
    // With BullMQ 6.0 Redis passes over the priority of a job that is retried. DMQ does as the newest release.
    retry: onSome(job => !(isOldest && job?.priority) && job?.retry(chance.pick(['failed', 'completed']))),
    async retryAll() {
      if (!chance.happens(0.2)) return false
      const state = chance.pick(['failed', 'completed'])
      const hasPriorities = (await queue.getJobs(state)).some((job: any) => job.priority > 0)
      return !(isOldest && hasPriorities) && queue.retryJobs({ state })
    },
    remove: () => queue.remove(someId()),
    state: () => queue.getJobState(someId()),
    key: () => queue.getDeduplicationJobId(`key-${chance.between(1, 2)}`),
    priorities: () => queue.getCountsPerPriority([0, 1, 2, 3]),
    clean: () => chance.happens(0.4) && queue.clean(0, 1, chance.pick(['completed', 'failed'])),
    drain: () => chance.happens(0.15) && queue.drain(chance.happens(0.5)),
    pause: async () => ((await queue.isPaused()) ? queue.resume() : chance.happens(0.2) && queue.pause()),
  }
  const all = [
    ...Object.entries(calls),
    ...Object.entries({ add, take, complete, fail }).flatMap(entry =>
      Array(entry[0] === 'add' || entry[0] === 'take' ? 7 : 3).fill(entry),
    ),
  ]

  const steps: unknown[] = []
  for (let step = 0; step < STEPS; step++) {
    const [what, call] = chance.pick(all)
    queue = chance.pick(queues)
    beforeStep(outages)
    const outcome = await Promise.try(call).catch(error => `${error.code} ${error.message}`)
    const jobs = await Promise.all(
      STATES.map(async state => [state, (await watched.getJobs([state], 0, -1, true)).map(shown)]),
    )
    steps.push({ step, what, outcome, counts: await watched.getJobCounts(), ...Object.fromEntries(jobs) })
  }
  await queue.getBackend().publishEvent({ event: 'end' }, 100_000)
  await until('all events are read', async () => events.at(-1)?.startsWith('end') === true)
  for (const app of apps) await app.close()
  return { steps, events }
}

for (const version of ['bullmq', 'bullmq-oldest'] as const)
  describe(`${version} does the same on Redis and on DMQ`, () => {
    for (let seed = 1; seed <= SEEDS; seed++)
      test(`seed ${seed}`, async t => {
        const bullmq = peerClient(version)
        // The cluster has a thread of its own, and keeps its time.
        const { now } = Date
        Date.now = () => now() + [0, -60_000, 60_000][seed % 3]!
        t.after(() => Object.assign(Date, { now }))
        // BullMQ reads the time in both ways.
        const construct = (real: any, given: unknown[]) =>
          new real(...(given.length > 0 ? given : [Date.now()]))
        t.mock.property(globalThis, 'Date', new Proxy(Date, { construct }))
        t.after(() => scene.clear())

        const relay = await scene.relay()
        let losses = 0
        let losesAnswers = false
        relay.fate = ({ answer }) =>
          losesAnswers === (answer !== undefined) && losses-- > 0 ? 'drop' : 'pass'
        const beginOutage = (chance: Chance) => {
          if (!chance.happens(0.1)) return
          losses = chance.between(1, 4)
          losesAnswers = chance.happens(0.5)
        }
        const onRedis = [1, 2, 3].map(
          () => new Application(bullmq, undefined, { connection: redis.connection }),
        )
        const onDmq = [scene.cluster.urls, relay.url, relay.url].map(
          urls => new Application(bullmq, dmqBackend({ urls, timeoutMs: PATIENTLY.withinMs })),
        )
        const name = `${version}-${seed}`
        const isOldest = version === 'bullmq-oldest'
        const [theirs, ours] = await Promise.all([
          play(onRedis, () => {}, name, seed, isOldest),
          play(onDmq, beginOutage, name, seed, isOldest),
        ])
        for (const [i, step] of theirs!.steps.entries()) assert.deepEqual(ours!.steps[i], step)
        assert.deepEqual(ours!.events, theirs!.events)
      })
  })

describe('flows do the same on Redis and on DMQ', () => {
  for (let seed = 1; seed <= Math.ceil(SEEDS / 4); seed++)
    test(`flows of seed ${seed}`, async t => {
      const bullmq = peerClient('bullmq')
      const { urls } = scene.cluster
      const apps = [
        new Application(bullmq, undefined, { connection: redis.connection }),
        new Application(bullmq, dmqBackend({ urls, timeoutMs: PATIENTLY.withinMs })),
      ]
      t.after(() => Promise.all(apps.map(app => app.close())))
      const [theirs, ours] = apps.map(app => new RandomFlows(app, `flows-${seed}`, seed))
      const calls: unknown[] = []
      const history = () => `after these calls:\n${calls.join('\n')}`
      for (let step = 0; step < FLOW_STEPS; step++) {
        const [expected, outcome] = await Promise.all([theirs!.step(), ours!.step()])
        assert.deepEqual(outcome, expected, `${inspect([outcome, expected], { depth: 5 })} ${history()}`)
        calls.push(expected)
        const jobs = await theirs!.jobs()
        let found: unknown
        // A parent hears of a child in another queue after the call has returned.
        await until(
          () => `${inspect(jobs)} in place of ${inspect(found)} ${history()}`,
          async () => {
            found = await ours!.jobs()
            return isDeepStrictEqual(found, jobs)
          },
        )
      }
    })
})
