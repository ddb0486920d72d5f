import { DELAY_MS_MAX, delayIn } from '../base/due-time.ts'
import type { ChangeOf } from './job-change-schemas.ts'

type Given = { readonly id?: string | undefined; readonly unique?: string | undefined }

/**
 * Returns how a job takes its id, or what is wrong. The id is taken for as long as that of any other job would be, but no
 * two unfinished jobs have the same.
 */
export function idRuleOf({ id, unique }: Given): Pick<ChangeOf<'add'>, 'replaces' | 'reserves'> | string {
  if (id === undefined) return unique === undefined ? {} : 'unique needs an id, by which jobs are told apart'
  if (unique === undefined) return { replaces: ['delayed', 'completed', 'failed'], reserves: 'no' }
  if (unique === 'untilDone') return { replaces: ['completed', 'failed'], reserves: unique }
  const forMs = delayIn(unique)
  if (typeof forMs === 'string') return wrongUnique(unique)
  return { replaces: ['completed', 'failed'], reserves: forMs }
}

export function wrongUnique(unique: string | number): string {
  return `unique is ${JSON.stringify(unique)}; expected "untilDone", or a time from 1 ms to ${DELAY_MS_MAX / 86_400_000} days, such as "24h"`
}
