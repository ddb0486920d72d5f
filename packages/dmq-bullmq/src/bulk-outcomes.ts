import { QueueError } from '../../dmq-queue/src/internal.ts'

/** Returns the error for a bulk of which not all is stored. Redis stores all or none, so a program would else send the stored jobs again. */
export function bulkError(settled: readonly PromiseSettledResult<string>[], first: Error): Error {
  const outcomes = settled.map(one => (one.status === 'fulfilled' ? one.value : one.reason))
  const stored = outcomes.filter(one => typeof one === 'string').length
  const mayBeStored = stored > 0 || outcomes.some(one => one.mayBeStored)
  if (!mayBeStored || outcomes.length === 1) return first
  const message = `${first.message}. Of the ${outcomes.length} jobs of the bulk, ${stored} are stored: error.outcomes has the id or the error of each`
  return new QueueError((first as QueueError).code, message, { mayBeStored, outcomes, cause: first })
}
