// What the tests of subscriptions share.

import { after, afterEach, before } from 'node:test'
import type { Job, Queue, QueueOptions, QueueSettings } from '../../packages/dmq-queue/src/index.ts'
import { runCommand } from '../harness/cli.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

export let scene: Scene

/** Gives the file that calls it a cluster, which is cleared after each test. */
export function useScene(): void {
  before(async () => {
    scene = await Scene.start()
  })
  afterEach(() => scene.clear())
  after(() => scene?.[Symbol.asyncDispose]())
}

export const create = (name: string, settings: QueueSettings & QueueOptions<any> = {}) =>
  scene.connect().createQueue<any>(name, { backoff: 'off', lockMs: HOUR_MS, ...settings })
export const write = (topic: string, ...values: unknown[]) =>
  scene.cluster.produce(topic, ...values.map(value => ({ value: JSON.stringify(value) })))
export const numbers = (length: number) => Array.from({ length }, (_, i) => i)
export const dmq = (...args: string[]) => runCommand(args, { env: { DMQ_BOOTSTRAP: scene.cluster.restUrl } })

/** Resolves with the jobs that run until the queue is drained. */
export async function drain(queue: Queue<any>, handle = (_: Job<any>): unknown => null): Promise<Job<any>[]> {
  const jobs: Job<any>[] = []
  await using _ = queue.work(job => jobs.push(job) && handle(job), QUIETLY)
  await scene.cluster.drained(queue.name, PATIENTLY)
  return jobs
}
export const valuesOf = async (queue: Queue<any>) => (await drain(queue)).map(({ value }) => value)
