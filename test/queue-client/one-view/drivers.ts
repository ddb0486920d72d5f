// The jobs of both libraries, each sent and run as its application does it, one step at a time.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { dmqBackend, queueNameOf } from '../../../packages/dmq-bullmq/src/index.ts'
import type { Queue, SendOptions } from '../../../packages/dmq-queue/src/index.ts'
import type { QueueOptions } from '../../../src/testing/index.ts'
import { Application } from '../../bullmq/application.ts'
import { ask } from '../../harness/http.ts'
import { until } from '../../harness/until.ts'
import { HOUR_MS, PATIENTLY, type Scene } from '../scene.ts'

export const LIBRARIES = ['dmq-queue', 'BullMQ'] as const
export type Library = (typeof LIBRARIES)[number]

export const JOB_NAME = 'encode'
export const REASON = 'the encoder has crashed'
export const RESULT = { frames: 24 }
export const PROGRESS = 50
export const DELAY_MS = 10 * HOUR_MS

export type Value = { readonly file: string }
export type Sending = Pick<SendOptions, 'delayMs' | 'priority' | 'key'>
export type Ending = 'completed' | 'retrying' | 'dead'
/** Ends the attempt of a running job. */
export type End = (how: Ending) => Promise<void>

/** A running job that is removed keeps its lock until its attempt ends. BullMQ throws then, since the job is missing. */
export function endRemoved(end: End): Promise<void> {
  return end('retrying').catch(error => assert.match(error.message, /Missing key for job/))
}

export type Driver = AsyncDisposable & {
  /** What its application calls the queue. */
  readonly displayName: string
  readonly queue: Queue<Value>
  send(value: Value, how?: Sending): Promise<string>
  /** Waits for the next job, and holds it. */
  take(): Promise<{ readonly file: string; readonly end: End }>
  /** Asks for jobs when none can run. A queue learns that a job is blocked only when a worker reaches it. */
  askInVain?(): Promise<void>
}

export function driverOf(scene: Scene, library: Library, options: QueueOptions = {}): Promise<Driver> {
  return library === 'BullMQ' ? bullmqDriver(scene, options) : ownDriver(scene, options)
}

async function ownDriver(scene: Scene, options: QueueOptions): Promise<Driver> {
  const name = await scene.newQueue({
    attempts: 1_000,
    backoff: 'fixed',
    backoffMs: HOUR_MS,
    lockMs: HOUR_MS,
    ...options,
  })
  const queue = scene.connect().queue<Value>(name)
  const post = async (path: string, body: object): Promise<any> => {
    const answer = await ask('POST', `${scene.cluster.urls[0]}/api/v1/storage/queues/${name}/${path}`, body)
    assert.equal(answer.status, 200, JSON.stringify(answer.body))
    return answer.body
  }
  return {
    displayName: name,
    queue,
    send: (value, how) => queue.send(value, { ...how, name: JOB_NAME }),
    async take() {
      const { receipt, value, status } = await until(
        `a job of ${name} is received`,
        async () => (await post('receive', { waitMs: 1_000 })).records[0],
      )
      const update = { id: status.id, lock: status.lock, progress: `${PROGRESS}` }
      await post('tracked/change', { changes: [{ update }] })
      const verdicts = {
        completed: { complete: [{ receipt, result: JSON.stringify(RESULT) }] },
        retrying: { release: [{ receipt, reason: REASON }] },
        dead: { reject: [{ receipt, reason: REASON }] },
      }
      return { file: JSON.parse(value).file, end: how => post('acknowledge', verdicts[how]) }
    },
    askInVain: async () => assert.deepEqual((await post('receive', {})).records, []),
    async [Symbol.asyncDispose]() {},
  }
}

let bullmqQueues = 0

async function bullmqDriver(scene: Scene, { order }: QueueOptions): Promise<Driver> {
  // BullMQ's queues have no order by key. A limit for each group blocks their jobs.
  const newQueues = order === 'key' ? { maxRunningPerKey: 1 } : {}
  const bullmq = createRequire(import.meta.url)('bullmq')
  const app = new Application(
    bullmq,
    dmqBackend({ urls: scene.cluster.urls, timeoutMs: PATIENTLY.withinMs, newQueues }),
  )
  const displayName = `{video-${++bullmqQueues}}`
  const sender = app.queue(displayName)
  const worker = app.worker(displayName, null, { lockDuration: 12 * HOUR_MS })
  await sender.getJobCounts()
  const retries = { attempts: 1_000, backoff: { type: 'fixed', delay: HOUR_MS } }
  let tokens = 0
  return {
    displayName,
    queue: scene.connect().queue(queueNameOf(displayName)),
    send: async (value, { delayMs: delay, priority, key } = {}) =>
      (await sender.add(JOB_NAME, value, { ...retries, delay, priority, group: key && { id: key } })).id,
    async take() {
      const token = `token-${++tokens}`
      const job = await until<any>(`a job of ${displayName} is received`, () => worker.getNextJob(token))
      await job.updateProgress(PROGRESS)
      const end: End = how =>
        how === 'completed'
          ? job.moveToCompleted(RESULT, token, false)
          : job.moveToFailed(
              how === 'dead' ? new bullmq.UnrecoverableError(REASON) : new Error(REASON),
              token,
              false,
            )
      return { file: job.data.file, end }
    },
    [Symbol.asyncDispose]: () => app.close(),
  }
}
