// The errors of a move.

import { QueueError, textOf } from '../../../dmq-queue/src/internal.ts'
import { isTooLarge } from '../refusals.ts'
import type { NotMovable } from '../types.ts'

const NAMED_MAX = 100
const ABOUT_A_JOB = ['INVALID_ARGUMENT', 'INVALID_REQUEST', 'UNSUPPORTED']

export function wrongState(message: string): QueueError {
  return new QueueError('WRONG_QUEUE_STATE', message)
}

/** Returns why a job cannot be moved. Throws any other error: that is about the cluster or Redis. */
export function reasonIn(error: unknown): string {
  if (error instanceof SyntaxError)
    return `its options or its progress in Redis are not JSON (${error.message})`
  if (isTooLarge(error) || ABOUT_A_JOB.includes((error as QueueError).code)) return textOf(error)
  throw error
}

export function cannotMove(queue: string, refused: readonly NotMovable[]): QueueError {
  const lines = refused.slice(0, NAMED_MAX).map(({ kind, id, reason }) => `- the ${kind} ${id}: ${reason}`)
  if (refused.length > NAMED_MAX)
    lines.push(`- and ${refused.length - NAMED_MAX} more; the property refused of this error has all`)
  const message = `${queue} cannot be moved. Change or remove these in Redis, and call it again:\n${lines.join('\n')}`
  return Object.assign(wrongState(message), { refused })
}
