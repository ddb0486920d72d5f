// It stands apart from the schemas, so that a worker loads no schema library.

import { FAILURE_LIMITS } from '../../base/failure-limits.ts'

export const TRACKED_STATES = ['delayed', 'prioritized', 'waiting', 'active', 'completed', 'failed'] as const
export type TrackedState = (typeof TRACKED_STATES)[number]

/** Lengths are in characters. */
export const TRACKED_LIMITS = {
  changes: 1_000,
  page: 1_000,
  idLength: 500,
  priority: 2_097_152,
  attempts: 1_000_000,
  resultLength: 128 * 1024,
  progressLength: 16 * 1024,
  fieldsLength: 64 * 1024,
  noteLength: 128 * 1024,
  ...FAILURE_LIMITS,
  logLines: 1_000,
  logLength: 256 * 1024,
} as const

/** The record of a tracked job has its run in this header, and its name in the other. */
export const RUN_HEADER = 'dmq-tracked'
export const NAME_HEADER = 'dmq-job-name'

/** The field of the job that a job scheduler of BullMQ waits for. Without that job it would never run again, so nothing cleans it away. */
export const NEXT_RUN = 'isNextRun'

/** The notes of a rate limit with fixed windows. `full` expires with the window in which as many jobs have begun as may. */
export const WINDOW_NOTES = { rule: 'window rule', count: 'window count', full: 'window full' } as const
