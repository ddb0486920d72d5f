import assert from 'node:assert/strict'
import { type Queue, Reject, type TrackedState } from '../../../packages/dmq-queue/src/index.ts'
import { JOBS_ARE_TRACKED } from '../../../src/shared/metadata/features.ts'
import { storedStatus, storedStatuses } from '../../harness/statuses.ts'
import { until, within } from '../../harness/until.ts'
import { configsOf, connectTo, HOUR_MS, take } from './jobs.ts'
import { deadJobs, withoutActive } from './migrated.ts'
import type { Scene, Subject } from './scene.ts'

export const STATES = ['delayed', 'prioritized', 'waiting', 'active', 'completed', 'failed'] as const

/** A real stack would put the paths of this clone into the release's files. */
export const errorOf = (message: string) => Object.assign(new Error(message), { stack: `Error: ${message}` })

async function reaches(queue: Queue<string>, id: string, state: TrackedState): Promise<void> {
  await until(`${id} is ${state}`, async () => (await storedStatus(queue, id))?.state === state)
}

async function statusesOf(queue: Queue<string>) {
  const lists = STATES.map(async state => [state, await storedStatuses(queue, { state })] as const)
  return Object.fromEntries(await Promise.all(lists))
}

export async function eventsOf(scene: Scene, queue: string): Promise<unknown[]> {
  const path = `/api/v1/storage/queues/${queue}/tracked/events`
  return (await scene.atStorage('POST', path, { after: '0' })).events
}

/** A backup has no locks, so a restore makes the active job wait again. The events of that have the time of the restore. */
export async function afterStall(scene: Scene, queue: string, { read }: Subject): Promise<unknown> {
  await using connection = connectTo(scene)
  await until(`no job of ${queue} is active`, async () => {
    return (await storedStatuses(connection.queue(queue), { state: 'active' })).length === 0
  })
  const { events, ...rest } = (await read(scene)) as { events: { event: string }[] }
  const stall = events.findIndex(({ event }) => event === 'stalled')
  return { ...rest, events: stall < 0 ? events : events.slice(0, stall) }
}

/** Tracked jobs in every state, with their results, progress, logs and events; reserved ids; and a cron job. */
export const trackedJobs: Subject = {
  name: 'tracked jobs',
  since: JOBS_ARE_TRACKED,
  async write(scene) {
    await using connection = connectTo(scene)
    const settings = { partitions: 1, track: true, historyMax: 500, historyMs: 300 * 24 * HOUR_MS } as const
    const videos = await connection.createQueue<string>('videos', settings)
    const worker = videos.work(
      async job => {
        await job.log(`begun ${job.id}`)
        await job.progress({ percent: 40 })
        if (job.id === 'failed') throw new Reject('no such codec')
        if (job.id === 'backoff') {
          await job.update('half done')
          throw errorOf('busy')
        }
        await job.log('done')
        return { frames: 24 }
      },
      { name: 'encoder', onError: () => {} },
    )
    await videos.send('completed', { id: 'completed', name: 'encode', key: 'ada', unique: '300d' })
    await videos.send('failed', { id: 'failed', unique: 'untilDone' })
    const backoff = { attempts: 3, backoff: 'fixed', backoffMs: 12 * HOUR_MS } as const
    await videos.send('backoff', { id: 'backoff', ...backoff })
    await videos.repeat('leap', 'leap', { cron: '30 2 29 2 *', zone: 'Europe/Berlin' })
    await videos.runNow('leap')
    for (const id of ['completed', 'leap']) await reaches(videos, id, 'completed')
    await reaches(videos, 'failed', 'failed')
    await until('the attempt has failed', async () => (await storedStatus(videos, 'backoff'))?.attempts === 1)
    await worker.stop()
    await until('the dead letter is written', async () => {
      return (await scene.get('/queues/videos/letters')).letters.length === 1
    })

    await videos.send('active', { id: 'active' })
    await take(scene, 'videos', 1)
    await reaches(videos, 'active', 'active')
    await videos.send('waiting', { id: 'waiting', unique: 'untilDone', headers: { tenant: 'ada' } })
    await videos.send('minor', { id: 'minor', priority: 9 })
    await videos.send('urgent', { id: 'urgent', priority: 2 })
    await videos.send('delayed', { id: 'delayed', unique: 'untilDone', delay: '300d' })
    await videos.send('removed', { id: 'removed', unique: '300d' })
    assert.equal(await videos.remove('removed'), true)

    const statuses = Object.values(await statusesOf(videos))
    assert.deepEqual(
      statuses.map(list => list.map(({ id }) => id).sort()),
      [
        ['backoff', 'delayed'],
        ['minor', 'urgent'],
        ['waiting'],
        ['active'],
        ['completed', 'leap'],
        ['failed'],
      ],
    )
  },
  async read(scene) {
    await using connection = connectTo(scene)
    const videos = connection.queue<string>('videos')
    const { completedTotal, failedTotal } = (await videos.counts()).tracked!
    return {
      statuses: await statusesOf(videos),
      totals: { completedTotal, failedTotal },
      logs: await Promise.all(['completed', 'failed', 'backoff'].map(id => videos.log(id))),
      events: await eventsOf(scene, 'videos'),
      dead: await scene.get('/queues/videos/letters'),
      repeating: await scene.get('/schedules/videos.scheduled/repeats'),
      configs: await configsOf(scene, 'videos'),
    }
  },
  comparable: read => ({
    ...read,
    statuses: withoutActive(read.statuses, ({ id }) => id === 'active', ['state', 'dueAt', 'stalls']),
    dead: deadJobs(read.dead),
  }),
  readRestored: scene => afterStall(scene, 'videos', trackedJobs),
  async use(scene) {
    await using connection = connectTo(scene)
    const videos = connection.queue<string>('videos', { track: true })
    const resultOf = (id: string) => within(`the result of ${id}`, videos.result(id))
    assert.deepEqual(await resultOf('completed'), { frames: 24 })
    await assert.rejects(resultOf('failed'), { code: 'JOB_FAILED' })

    const duplicates: string[] = []
    const reserved = ['completed', 'removed', 'waiting', 'delayed']
    for (const id of reserved)
      await videos.send('again', { id, unique: 'untilDone', onDuplicate: () => duplicates.push(id) })
    assert.deepEqual(duplicates, reserved)

    const ran: string[] = []
    videos.work(async ({ id, value, attempt, log }) => {
      ran.push(id)
      await log('resumed')
      return `${value}, attempt ${attempt}`
    })
    assert.equal(await resultOf('minor'), 'minor, attempt 1')
    assert.deepEqual(ran, ['waiting', 'urgent', 'minor'])

    for (const id of ['failed', 'backoff', 'delayed']) assert.equal(await videos.retry(id), true)
    await reaches(videos, 'failed', 'completed')
    assert.equal(await resultOf('backoff'), 'half done, attempt 2')
    assert.deepEqual(await videos.log('backoff'), ['begun backoff', 'resumed'])
    assert.equal(await resultOf('delayed'), 'delayed, attempt 1')

    await videos.runNow('leap')
    await until(
      'the cron job has run',
      async () => (await storedStatus(videos, 'leap'))?.result === 'leap, attempt 1',
    )
    assert.equal(await videos.remove('active'), true)
    assert.deepEqual(ran.slice(3).sort(), ['backoff', 'delayed', 'failed', 'leap'])
  },
}
