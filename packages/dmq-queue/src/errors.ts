import { shareAcrossCopies } from './shared-class.ts'

type Facts = {
  readonly mayBeStored?: boolean
  readonly outcomes?: readonly (string | QueueError)[]
  readonly cause?: unknown
  readonly runId?: string | undefined
}

/** Whatever the library throws or reports. `code` is one of the REST API, or one of the library's own. */
export class QueueError extends Error {
  override name = 'QueueError'
  readonly code: string
  /** False: nothing was stored, and to send it again makes no duplicate. True: it may be stored, or not. */
  readonly mayBeStored: boolean
  /** From `sendMany` and BullMQ's `addBulk`: for each job its id if it is stored, or its own error. */
  readonly outcomes: readonly (string | QueueError)[] | undefined
  /** With `FLOW_INCOMPLETE` from a send: that of the flow's root, which is stored. */
  declare readonly runId?: string

  constructor(code: string, message: string, { mayBeStored = false, outcomes, cause, runId }: Facts = {}) {
    super(message, cause === undefined ? {} : { cause })
    this.code = code
    this.mayBeStored = mayBeStored
    this.outcomes = outcomes
    if (runId !== undefined) this.runId = runId
  }
}

shareAcrossCopies(QueueError, 'QueueError')

export function invalid(message: string): QueueError {
  return new QueueError('INVALID_ARGUMENT', message)
}

/** Handlers may throw anything, even what has no text. */
export function textOf(thrown: unknown): string {
  try {
    const message = (thrown as Error | null | undefined)?.message
    if (typeof message === 'string') return message || String(thrown)
    return typeof thrown === 'object' ? JSON.stringify(thrown) : String(thrown)
  } catch {
    return 'something was thrown that has no text'
  }
}
