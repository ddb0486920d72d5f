import assert from 'node:assert/strict'
import { connect } from '../../../packages/dmq-queue/src/index.ts'
import { SCHEDULES_KEEP_STATE, TOPICS_ARE_QUEUES } from '../../../src/shared/metadata/features.ts'
import { until } from '../../harness/until.ts'
import { deadJobs, unfinishedJobs, withoutTimesOfWriting } from './migrated.ts'
import type { Scene, Subject } from './scene.ts'

export const HOUR_MS = 3_600_000
const PATIENTLY = ['--timeout', '2m']

export const connectTo = (scene: Scene) => connect({ urls: scene.storage.url, timeoutMs: 150_000 })

export async function take(
  scene: Scene,
  queue: string,
  count: number,
  topic = queue,
  lockMs = 12 * HOUR_MS,
): Promise<any[]> {
  const jobs: any[] = []
  await until(`${count} jobs of ${queue}`, async () => {
    const request = {
      max: count - jobs.length,
      waitMs: 1_000,
      lockMs,
      worker: 'slow',
      ...(topic !== queue && { topic }),
    }
    jobs.push(...(await scene.atStorage('POST', `/api/v1/storage/queues/${queue}/receive`, request)).records)
    return jobs.length === count
  })
  return jobs
}

export async function acknowledge(scene: Scene, queue: string, outcomes: object): Promise<void> {
  const { lost } = await scene.atStorage('POST', `/api/v1/storage/queues/${queue}/acknowledge`, outcomes)
  assert.deepEqual(lost, [])
}

export async function configsOf(scene: Scene, ...queues: string[]): Promise<unknown[]> {
  return (await scene.get('/configs')).own.filter(({ name }: any) => queues.includes(name))
}

const valuesOf = (jobs: readonly any[]): string[] => jobs.map(({ value }) => JSON.parse(value)).sort()

/** Jobs in every state, a dead letter, delayed jobs, and a paused queue with order by key. */
export const jobs: Subject = {
  name: 'jobs',
  since: TOPICS_ARE_QUEUES,
  async write(scene) {
    await scene.dmq('queue', 'create', 'mails', '--partitions', '1', '--attempts', '7', ...PATIENTLY)
    await scene.dmq('queue', 'create', 'accounts', '--partitions', '1', '--order', 'key', ...PATIENTLY)
    await using connection = connectTo(scene)
    const mails = connection.queue<string>('mails')
    await mails.sendMany(['done', 'running', 'waiting', 'dead', 'available'].map(value => ({ value })))
    const [done, , waiting, dead] = await take(scene, 'mails', 4)
    await acknowledge(scene, 'mails', {
      accept: [done.receipt],
      release: [{ receipt: waiting.receipt, delayMs: 12 * HOUR_MS, reason: 'busy' }],
      reject: [{ receipt: dead.receipt, reason: 'no address' }],
    })
    await until('the dead letter is written', async () => {
      return (await scene.get('/queues/mails/letters')).letters.length === 1
    })
    for (const id of ['delayed', 'cancelled', 'moved']) await mails.send(id, { id, delay: '300d' })
    await mails.cancel('cancelled')
    await mails.reschedule('moved', { delay: '200d' })

    await connection.queue('accounts').sendMany(['first', 'second'].map(value => ({ value, key: 'ada' })))
    await take(scene, 'accounts', 1)
    await scene.dmq('queue', 'pause', 'accounts', ...PATIENTLY)
  },
  read: async scene => ({
    mails: await scene.get('/queues/mails/jobs'),
    dead: await scene.get('/queues/mails/letters'),
    delayed: await scene.get('/schedules/mails.scheduled?limit=10'),
    accounts: await scene.get('/queues/accounts/jobs'),
    configs: await configsOf(scene, 'mails', 'accounts'),
  }),
  async readRestored(scene) {
    await using connection = connectTo(scene)
    // The jobs that lay in the topic are in no list until the queue has read them.
    for (const name of ['mails', 'accounts'])
      await until(`${name} has read its topic`, async () => {
        const { isComplete, unread } = await connection.queue(name).counts()
        return isComplete && !unread
      })
    return await jobs.read(scene)
  },
  comparable: read => ({
    ...read,
    mails: unfinishedJobs(read.mails),
    dead: deadJobs(read.dead),
    accounts: unfinishedJobs(read.accounts),
  }),
  async use(scene) {
    await using connection = connectTo(scene)
    await connection.queue('mails').reschedule('delayed', { delayMs: 0 })
    await scene.dmq('queue', 'redrive', 'mails', ...PATIENTLY)
    assert.deepEqual(valuesOf(await take(scene, 'mails', 3)), ['available', 'dead', 'delayed'])
  },
}

/** A repeating job, unique jobs, a removed job, and the limits of a queue. */
export const jobControl: Subject = {
  name: 'repeating and unique jobs',
  since: SCHEDULES_KEEP_STATE,
  async write(scene) {
    await using connection = connectTo(scene)
    const limits = { partitions: 1, rate: '100/1s', maxRunning: 10, maxRunningPerKey: 2 }
    const reports = await connection.createQueue<string>('reports', limits)
    await reports.repeat('leap', 'leap', { cron: '30 2 29 2 *', zone: 'Europe/Berlin', key: 'k' })
    await reports.repeat('stopped', 'stopped', { every: '300d' })
    await reports.stopRepeating('stopped')
    await reports.send('finished', { id: 'finished', unique: '300d' })
    await acknowledge(scene, 'reports', { accept: [(await take(scene, 'reports', 1))[0].receipt] })
    await reports.send('unfinished', { id: 'unfinished', unique: 'untilDone' })
    await reports.send('delayed', { id: 'delayed', unique: 'untilDone', delay: '300d' })
    await until(
      'the job is in its queue',
      async () => (await reports.job('unfinished'))?.phase === 'available',
    )
    assert.equal(await reports.remove(await reports.send('removed')), true)
  },
  read: async scene => ({
    jobs: await scene.get('/queues/reports/jobs'),
    delayed: await scene.get('/schedules/reports.scheduled?limit=10'),
    repeating: await scene.get('/schedules/reports.scheduled/repeats'),
    configs: await configsOf(scene, 'reports'),
  }),
  comparable: read => ({
    ...read,
    jobs: unfinishedJobs(read.jobs),
    delayed: withoutTimesOfWriting(read.delayed),
  }),
  async use(scene) {
    await using connection = connectTo(scene)
    const reports = connection.queue<string>('reports')
    const duplicates: string[] = []
    const ids = ['finished', 'unfinished', 'delayed']
    for (const id of ids)
      await reports.send('again', { id, unique: 'untilDone', onDuplicate: () => duplicates.push(id) })
    assert.deepEqual(duplicates, ids)
    await reports.runNow('leap')
    assert.deepEqual(valuesOf(await take(scene, 'reports', 2)), ['leap', 'unfinished'])
  },
}
