import assert from 'node:assert/strict'
import { type JobPhase, type Queue, Reject, Retry } from '../../../packages/dmq-queue/src/index.ts'
import { askQueue, infoOf } from '../../../packages/dmq-queue/src/job-info.ts'
import { QUEUES_CAN_BE_DIRECT, QUEUES_CAN_BE_FAIR } from '../../../src/shared/metadata/features.ts'
import * as routes from '../../../src/shared/protocol/rest/routes.ts'
import { countDying } from '../../harness/statuses.ts'
import { until, within } from '../../harness/until.ts'
import { configsOf, connectTo, HOUR_MS, take } from './jobs.ts'
import { produce } from './records.ts'
import type { Subject } from './scene.ts'
import { errorOf, eventsOf } from './tracked-jobs.ts'

export const DIRECT = { direct: true, partitions: 1, historyMs: 300 * 24 * HOUR_MS } as const
export const QUIETLY = { onError: () => {} }
/** Too long to lie in the status of its job. */
const LARGE_RESULT = 'r'.repeat(2_000)

export async function reaches(queue: Queue<string>, id: string, phase: JobPhase): Promise<void> {
  await until(`${id} is ${phase}`, async () => {
    const job = await queue.job(id)
    return job?.phase === phase && (phase !== 'dead' || (await countDying(queue)) === 0)
  })
}

/** Returns each job by its id, since a later release may list them in another order. */
export async function jobsOf(queue: Queue<string>): Promise<Record<string, unknown>> {
  const query = { state: 'all', limit: 100 } as const
  const { jobs } = await askQueue(queue as never, routes.searchJobsAtStorage, { query })
  // The libraries up to 0.8 have recorded the `state` of the route too.
  return Object.fromEntries(
    jobs.map(job => [job.id, { ...infoOf(job, { format: 'json', isLossy: false }), state: job.state }]),
  )
}

/**
 * Up to 0.8 the route has listed the topic of the dead letters, with its offsets and times and the headers of DMQ. A cancelled job has no
 * letter there.
 */
export function withDeadJobs(read: any): unknown {
  const dead = read.dead.letters
    .filter(({ reason }: any) => reason !== 'its flow was cancelled')
    .map(({ id, job, deliveryCount, reason, record: { key, value, headers } }: any) => {
      const own = headers.filter(({ name }: any) => !name.startsWith('dmq-'))
      return { id, job, deliveryCount, reason, key, value, own }
    })
  return { ...read, dead }
}

/** A direct queue with jobs in every state, of senders, of a Kafka producer and of cron. */
export const directJobs: Subject = {
  name: 'a direct queue',
  since: QUEUES_CAN_BE_DIRECT,
  async write(scene) {
    await using connection = connectTo(scene)
    const images = await connection.createQueue<string>('images', DIRECT)
    const worker = images.work(
      async job => {
        await job.log(`begun ${job.runId}`)
        if (job.id === 'dead') throw new Reject('no such format')
        if (job.id === 'retrying') throw errorOf('busy')
        return job.id === 'large' ? LARGE_RESULT : { width: 640 }
      },
      { name: 'resizer', ...QUIETLY },
    )
    await images.send('completed', { id: 'completed', name: 'resize', key: 'ada', unique: '300d' })
    await images.send('large', { id: 'large' })
    await images.send('dead', { id: 'dead', unique: 'untilDone', headers: { tenant: 'ada' } })
    await images.send('retrying', { id: 'retrying', backoff: 'fixed', backoffMs: 12 * HOUR_MS })
    await produce(scene, { topic: 'images', messages: [{ value: '"taken in"' }] })
    await images.repeat('leap', 'leap', { cron: '30 2 29 2 *' })
    await images.runNow('leap')
    for (const id of ['completed', 'large', '0-0', 'leap']) await reaches(images, id, 'completed')
    for (const phase of ['dead', 'retrying'] as const) await reaches(images, phase, phase)
    await worker.stop()

    await images.send('running', { id: 'running' })
    await take(scene, 'images', 1)
    await images.send('available', { id: 'available', unique: 'untilDone' })
    await images.send('minor', { id: 'minor', priority: 9 })
    await images.send('urgent', { id: 'urgent', priority: 2 })
    await images.send('scheduled', { id: 'scheduled', delay: '300d' })
  },
  async read(scene) {
    await using connection = connectTo(scene)
    const images = connection.queue<string>('images')
    return {
      jobs: await jobsOf(images),
      large: (await images.result('large')) === LARGE_RESULT,
      log: await images.log('dead'),
      events: await eventsOf(scene, 'images'),
      dead: await scene.get('/queues/images/letters'),
      configs: await configsOf(scene, 'images'),
    }
  },
  comparable: withDeadJobs,
  async use(scene) {
    await using connection = connectTo(scene)
    const images = connection.queue<string>('images')
    const duplicates: string[] = []
    for (const id of ['completed', 'available'])
      await images.send('again', { id, unique: 'untilDone', onDuplicate: () => duplicates.push(id) })
    assert.deepEqual(duplicates, ['completed', 'available'])

    const ran: string[] = []
    images.work(async ({ value, runId, log }) => {
      ran.push(value)
      await log(`begun ${runId}`)
    })
    await reaches(images, 'minor', 'completed')
    assert.deepEqual(ran, ['available', 'urgent', 'minor'])

    await scene.dmq('queue', 'redrive', 'images', '--timeout', '2m')
    for (const id of ['retrying', 'scheduled']) assert.equal(await images.retry(id), true)
    await produce(scene, {
      topic: 'images',
      messages: [{ value: '"taken in later"', timestamp: `${scene.now}` }],
    })
    for (const id of ['dead', 'retrying', 'scheduled', '0-2']) await reaches(images, id, 'completed')
    assert.deepEqual(ran.slice(3).sort(), ['dead', 'retrying', 'scheduled', 'taken in later'])
    const [first, second] = await images.log('dead')
    assert.equal(second, first, 'the job keeps its runId')
    assert.equal(await images.remove('running'), true)
  },
}

/** A fair queue, with keys that are paused, held, full, at their limit, or have settings of their own. */
export const fairKeys: Subject = {
  name: 'a fair queue',
  since: QUEUES_CAN_BE_FAIR,
  async write(scene) {
    await using connection = connectTo(scene)
    const limits = { fair: true, maxRunningPerKey: 1, ratePerKey: '100/s', maxJobsPerKey: 3 }
    const hooks = await connection.createQueue<string>('hooks', { ...DIRECT, ...limits })
    const send = (key: string, count: number) =>
      hooks.sendMany(Array.from({ length: count }, (_, i) => ({ key, id: `${key}-${i}`, value: key })))

    const worker = hooks.work(() => {
      throw new Retry('429', { delayMs: 12 * HOUR_MS, counts: false, holdsKey: true })
    }, QUIETLY)
    await send('held', 2)
    await until('the key is held', async () => (await hooks.key('held')).limitedBy === 'hold')
    await worker.stop()

    await send('busy', 2)
    await take(scene, 'hooks', 1)
    await hooks.setKey('paused', { isPaused: true })
    await hooks.setKey('heavy', { weight: 3, maxRunning: 5, rate: '50/s', maxJobs: 10 })
    for (const [key, count] of Object.entries({ paused: 2, heavy: 4, full: 3 })) await send(key, count)
  },
  async read(scene) {
    await using connection = connectTo(scene)
    const hooks = connection.queue<string>('hooks')
    const keys: Record<string, unknown> = {}
    for (const name of ['held', 'busy', 'paused', 'heavy', 'full']) {
      const { oldestMs: _, ...key } = await hooks.key(name)
      keys[name] = key
    }
    return { keys, jobs: await jobsOf(hooks), configs: await configsOf(scene, 'hooks') }
  },
  async use(scene) {
    await using connection = connectTo(scene)
    const hooks = connection.queue<string>('hooks')
    await assert.rejects(hooks.send('full', { key: 'full' }), { code: 'KEY_IS_FULL' })
    await hooks.send('heavy', { key: 'heavy', id: 'heavy-4' })

    const ran = new Set<string>()
    hooks.work(({ value }) => void ran.add(value))
    for (const id of ['heavy-4', 'full-2']) await within(`the result of ${id}`, hooks.result(id))
    assert.deepEqual([...ran].sort(), ['full', 'heavy'])
    for (const key of ['held', 'paused']) await hooks.setKey(key, { isPaused: false })
    for (const id of ['held-1', 'paused-1']) await within(`the result of ${id}`, hooks.result(id))
    assert.equal((await hooks.key('busy')).limitedBy, 'running')
  },
}
