import { createHash } from 'node:crypto'

export const USUAL_PREFIX = 'bull'
const LENGTH_MAX = 200
const HASH_LENGTH = 24

/** What a queue's name cannot have, what would look like an escape or the end of a prefix, and what DMQ's own topics begin or end with. */
const ESCAPED = /[^\w.-]|_(?=x[0-9a-f]{2})|^[_.-]|-$|(?<=-)-|(?<=^dlq)\.|\.(?=scheduled$)/gu

function escaped(part: string): string {
  return part.replace(ESCAPED, character => Buffer.from(character).toString('hex').replace(/../g, '_x$&'))
}

/** Returns the name that a queue of BullMQ has in DMQ. No two have the same, and most keep theirs. */
export function queueNameOf(name: string, prefix: string = USUAL_PREFIX): string {
  const whole = prefix === USUAL_PREFIX ? escaped(name) : `${escaped(prefix) || '_x00'}--${escaped(name)}`
  if (whole.length <= LENGTH_MAX) return whole
  const hash = createHash('sha256').update(whole).digest('hex').slice(0, HASH_LENGTH)
  return `${whole.slice(0, LENGTH_MAX - HASH_LENGTH - 3)}---${hash}`
}
