/** The highest settings of one key of a queue, and the length of a key that can have any. */
export const KEY_LIMITS = { weight: 1_000, maxRunning: 1_000, maxJobs: 10_000_000, length: 1_000 } as const

/** What a new queue gets unless it is given others. The waits add up to over an hour, so a job outlives such an outage. */
export const NEW_QUEUE = { attempts: 20, backoffMs: 2_000, backoffMaxMs: 300_000, stallsMax: 5 } as const
