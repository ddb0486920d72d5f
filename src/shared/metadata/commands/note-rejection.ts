import type { ErrorCode } from 'dmq-wire/base/errors'
import { type Decision, reject } from '../decision.ts'

/**
 * Notes that the controller refused a keyed request before it came to a command. This changes nothing. It is in the log
 * so that a repeat of the request gets the same answer.
 */
export type NoteRejectionCommand = {
  readonly type: 'NoteRejectionCommand'
  readonly time: number
  readonly rejected: ErrorCode
  readonly message: string
  readonly details?: Readonly<Record<string, unknown>>
}

export function decide({ rejected, message, details }: NoteRejectionCommand): Decision {
  return reject(rejected, message, details)
}
