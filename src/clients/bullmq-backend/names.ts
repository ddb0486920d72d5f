import { createHash } from 'node:crypto'
import { escapedNameOf, USUAL_PREFIX } from '../../shared/base/bullmq-names.ts'

const LENGTH_MAX = 200
const HASH_LENGTH = 24

/** Returns the name that a queue of BullMQ has in DMQ. No two have the same, and most keep theirs. */
export function queueNameOf(name: string, prefix: string = USUAL_PREFIX): string {
  const whole = escapedNameOf(name, prefix)
  if (whole.length <= LENGTH_MAX) return whole
  const hash = createHash('sha256').update(whole).digest('hex').slice(0, HASH_LENGTH)
  return `${whole.slice(0, LENGTH_MAX - HASH_LENGTH - 3)}---${hash}`
}
