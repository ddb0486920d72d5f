/** A tracked job keeps so many of its last failures, and so many characters of the reason of each. */
export const FAILURE_LIMITS = { failures: 10, reasonLength: 4_096 } as const
