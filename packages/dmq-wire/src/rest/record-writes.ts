// What a writer of records must know besides the schemas. It stands apart from them, so that a client loads no schema library.

import type { WrittenLine } from './record-schemas.ts'
import type { RestAnswer } from './request.ts'

/** Limit for the body of a request that writes. */
export const WRITE_BYTES_MAX = 8 * 1024 * 1024

/** Header of an answer, with the ticket for the next request. */
export const NEXT_TICKET = 'x-next-ticket'

export function parseIdempotencyToken({ headers }: RestAnswer): string | null {
  const ticket = headers[NEXT_TICKET]
  return typeof ticket === 'string' ? ticket : null
}

/** Header of an answer: the ticket has stored nothing in this topic, and its lines go again with another one. */
export const TICKET_VOID = 'x-ticket-void'

export function isTicketVoid({ headers }: RestAnswer): boolean {
  return headers[TICKET_VOID] === 'true'
}

/** Errors of a line that may pass. Its record may be written or not; a repeat with the same ticket is safe. */
export const PASSING_ERRORS = [
  'NOT_LEADER_OR_FOLLOWER',
  'NOT_ENOUGH_REPLICAS',
  'REQUEST_TIMED_OUT',
  // The leader has not heard of a new topic or partition yet.
  'UNKNOWN_TOPIC_OR_PARTITION',
] as const

/** Returns whether the record may be written although its result is an error. */
export function isUndecided(result: WrittenLine): boolean {
  return 'error' in result && (PASSING_ERRORS as readonly string[]).includes(result.error.code)
}
