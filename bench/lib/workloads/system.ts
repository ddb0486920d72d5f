// What a workload asks of a job queue, whichever interface it is called through.

import type { BenchQueue, Stop } from '../queues/jobs.ts'

export type NewJob = {
  readonly value: object
  readonly id?: string
  /** Nothing is added while an unfinished job has this. */
  readonly uniqueId?: string
  readonly delayMs?: number
  readonly priority?: number
  readonly retries?: { readonly attempts: number; readonly backoffMs: number }
  /** So many completed jobs stay. Left out: none. */
  readonly kept?: number
}

export type Run = {
  /** From 1. */
  readonly attempt: number
  progress(percent: number): Promise<unknown>
  log(line: string): Promise<unknown>
}
export type Handler = (run: Run) => Promise<void> | void

export type WorkQueue = AsyncDisposable & {
  add(jobs: readonly NewJob[]): Promise<unknown>
  has(id: string): Promise<boolean>
  /** Its stop resolves when the outcomes of all jobs that it has handled are confirmed. */
  work(concurrency: number, handler: Handler): Promise<Stop>
}

/** A queue that is ready to make jobs of a topic's events, and has read none yet. */
export type TopicQueue = AsyncDisposable & { begin(): Promise<Pick<WorkQueue, 'work'>> }

export type System = {
  readonly name: string
  readonly servers: BenchQueue['servers']
  newQueue(name: string): Promise<WorkQueue>
  queueOn(topic: string, name: string): Promise<TopicQueue>
}
