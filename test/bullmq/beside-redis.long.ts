// The same seeded, random calls of BullMQ on Redis and on DMQ.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Chance } from '../../harness/chance.ts'
import { peerClient } from '../../harness/queue-peers.ts'
import { type Redis, startRedis } from '../../harness/redis.ts'
import { until } from '../../harness/until.ts'
import { dmqBackend } from '../../src/clients/bullmq-backend/index.ts'
import { HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const SEEDS = Number(process.env.DMQ_TEST_SEEDS ?? 24)
const STEPS = 150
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
    data,
    priority,
    progress,
    attemptsMade,
    attemptsStarted,
    returnvalue,
    failedReason,
    stacks: stacktrace?.length,
    deduplicationId,
    times,
  }
}

/** Jobs are fetched by hand, and no delay ends by itself, so both systems must do exactly the same. */
async function play(
  app: Application,
  name: string,
  seed: number,
): Promise<{ steps: unknown[]; events: string[] }> {
  const chance = new Chance(seed)
  const queue = app.queue(name)
  const worker = app.worker(name, null, { lockDuration: HOUR_MS })
  await queue.waitUntilReady()
  const reader = await app.events(name, { lastEventId: '0' })
  const events: string[] = []
  for (const event of EVENTS)
    reader.on(event, ({ delay: _, ...facts }: any) =>
      events.push(`${event} ${event === 'drained' ? '' : JSON.stringify(Object.entries(facts).sort())}`),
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
    ids.push((await queue.add(chance.pick(['a', 'b']), { n: ids.length }, options())).id) && ids.at(-1)
  const take = async () => {
    const job = await worker.getNextJob(`token-${ids.length}`, { block: false })
    if (job !== undefined) held.push(job)
    return shown(job)
  }
  const complete = onHeld(job => job.moveToCompleted({ of: job.id }, job.token, false).then(() => nextMs()))
  const fail = onHeld(job =>
    job.moveToFailed(new Error(`no ${job.id}`), job.token, false).then(() => nextMs()),
  )
  const calls: Record<string, () => unknown> = {
    postpone: onHeld(job => job.moveToDelayed(Date.now() + later(), job.token)),
    giveBack: onHeld(job => job.moveToWait(job.token)),
    progress: onSome(job => job?.updateProgress({ at: ids.length })),
    log: onSome(job => job?.log(`line ${ids.length}`)),
    logs: () => queue.getJobLogs(someId(), 0, chance.pick([-1, 0]), chance.happens(0.5)),
    update: onSome(job => job?.updateData({ changed: ids.length })),
    promote: onSome(job => job?.promote()),
    changeDelay: onSome(job => job?.changeDelay(later())),
    changePriority: onSome(job => job?.changePriority({ priority: chance.between(0, 3) })),
    retry: onSome(job => job?.priority === 0 && job.retry(chance.pick(['failed', 'completed']))),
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
    const outcome = await Promise.try(call).catch(error => `${error.message}`)
    const jobs = await Promise.all(
      STATES.map(async state => [state, (await queue.getJobs([state], 0, -1, true)).map(shown)]),
    )
    steps.push({ step, what, outcome, counts: await queue.getJobCounts(), ...Object.fromEntries(jobs) })
  }
  await queue.getBackend().publishEvent({ event: 'end' }, 100_000)
  await until('all events are read', async () => events.at(-1)?.startsWith('end') === true)
  await app.close()
  return { steps, events }
}

for (const version of ['bullmq', 'bullmq-oldest'] as const)
  describe(`${version} does the same on Redis and on DMQ`, () => {
    for (let seed = 1; seed <= SEEDS; seed++)
      test(`seed ${seed}`, async () => {
        const bullmq = peerClient(version)
        const backend = dmqBackend({ urls: scene.cluster.urls, timeoutMs: PATIENTLY.withinMs })
        const apps = [
          new Application(bullmq, undefined, { connection: redis.connection }),
          new Application(bullmq, backend),
        ]
        const [theirs, ours] = await Promise.all(apps.map(app => play(app, `${version}-${seed}`, seed)))
        for (const [i, step] of theirs!.steps.entries()) assert.deepEqual(ours!.steps[i], step)
        assert.deepEqual(ours!.events, theirs!.events)
      })
  })
