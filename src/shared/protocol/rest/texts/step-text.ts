import type { JobStep } from 'dmq-wire/rest/durable-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'

/** Null: the job is in no wait. Names are empty for a caller who may not read it. */
export function waitText({ wait }: JobStatus): string | null {
  if (wait === undefined) return null
  const [what, name] =
    wait.signal === undefined ? ['the end of its sleep', wait.name] : ['a signal', wait.signal]
  return name === '' ? what : `${what}: ${name}`
}

/** Says what has come of a step. */
export function stepOutcomeText({ kind, result }: JobStep): string {
  if (kind === 'sleep') return 'has slept'
  if (kind === 'signal') return result === null ? 'has timed out' : 'has got its signal'
  return kind === 'failure' ? 'has failed' : 'has run'
}
