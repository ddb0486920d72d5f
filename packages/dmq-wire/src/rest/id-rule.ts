import { DELAY_MS_MAX, parseDelay } from '../base/due-time.ts'
import { failure, ok, type Result } from '../base/result.ts'
import type { ChangeOf } from './job-change-schemas.ts'

type Given = { readonly id?: string | undefined; readonly unique?: string | undefined }

/**
 * Returns how a job takes its id. The id is taken for as long as that of any other job would be, but no
 * two unfinished jobs have the same.
 */
export function idRuleOf({ id, unique }: Given): Result<Pick<ChangeOf<'add'>, 'replaces' | 'reserves'>> {
  if (id === undefined)
    return unique === undefined ? ok({}) : failure('unique needs an id, by which jobs are told apart')
  if (unique === undefined) return ok({ replaces: ['delayed', 'completed', 'failed'], reserves: 'no' })
  if (unique === 'untilDone') return ok({ replaces: ['completed', 'failed'], reserves: unique })
  const forMs = parseDelay(unique)
  return forMs.ok
    ? ok({ replaces: ['completed', 'failed'], reserves: forMs.value })
    : failure(wrongUnique(unique))
}

export function wrongUnique(unique: string | number): string {
  return `unique is ${JSON.stringify(unique)}; expected "untilDone", or a time from 1 ms to ${DELAY_MS_MAX / 86_400_000} days, such as "24h"`
}
