const DAY_MS = 86_400_000

/** The least and the most that a queue can have of these settings. */
export const QUEUE_RANGES = {
  replicationFactor: [1, 30],
  historyMax: [0, 10_000_000],
  usualDead: [0, 1_000_000_000],
  historyMs: [0, 3_650 * DAY_MS],
  deadMax: [0, 1_000_000_000],
  deadMs: [0, 3_650 * DAY_MS],
} as const

/** The highest settings of one key of a direct queue, and the length of a key that can have any. */
export const KEY_LIMITS = { weight: 1_000, maxRunning: 1_000, maxJobs: 10_000_000, length: 1_000 } as const

/** What a new queue gets unless it is given others. The waits add up to over an hour, so a job outlives such an outage. */
export const NEW_QUEUE = { attempts: 20, backoffMs: 2_000, backoffMaxMs: 300_000, stallsMax: 5 } as const
