const DAY_MS = 86_400_000

/** The least and the most that a queue can have of these settings. */
export const QUEUE_RANGES = {
  replicationFactor: [1, 30],
  historyMax: [0, 10_000_000],
  usualDead: [0, 1_000_000_000],
  historyMs: [0, 3_650 * DAY_MS],
} as const

/** The highest settings of one key of a direct queue, and the length of a key that can have any. */
export const KEY_LIMITS = { weight: 1_000, maxRunning: 1_000, maxJobs: 10_000_000, length: 1_000 } as const
