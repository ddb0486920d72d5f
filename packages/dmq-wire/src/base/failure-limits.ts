/** A job keeps so many of its last failures, and so many characters of the reason of each. Its event has more of the last. */
export const FAILURE_LIMITS = { failures: 10, reasonLength: 4_096, eventReasonLength: 8_192 } as const

/** The longest reason that an acknowledgement carries. */
export const REASON_LENGTH_MAX = 1_024
