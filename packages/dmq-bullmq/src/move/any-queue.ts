import type { IQueueBackend, Queue } from 'bullmq'

/** Any queue, whatever the types of its data. */
export type AnyQueue = Pick<
  Queue,
  | 'name'
  | 'toKey'
  | 'isPaused'
  | 'pause'
  | 'resume'
  | 'getMeta'
  | 'setGlobalConcurrency'
  | 'setGlobalRateLimit'
> & {
  getBackend(): IQueueBackend
}
