import { createHash } from 'node:crypto'
import { escapedNameOf, USUAL_PREFIX } from 'dmq-wire/base/bullmq-names'

const LENGTH_MAX = 200
const HASH_LENGTH = 24

/** Returns the name that a queue of BullMQ has in DMQ. No two have the same, and most keep theirs. */
export function queueNameOf(name: string, prefix: string = USUAL_PREFIX): string {
  const whole = escapedNameOf(name, prefix)
  if (whole.length <= LENGTH_MAX) return whole
  const hash = createHash('sha256').update(whole).digest('hex').slice(0, HASH_LENGTH)
  return `${whole.slice(0, LENGTH_MAX - HASH_LENGTH - 3)}---${hash}`
}

/** Takes apart the key of a queue in BullMQ. No name has a colon, but a prefix may. */
export function queueIn(key: string): { readonly prefix: string; readonly name: string } {
  const colon = key.lastIndexOf(':')
  return { prefix: key.slice(0, Math.max(0, colon)), name: key.slice(colon + 1) }
}

type Relative = { readonly queue: string; readonly id: string; readonly bullmqQueue?: string | undefined }

/** Another library may have added the job. */
export function queueKeyOf({ queue, bullmqQueue = `${USUAL_PREFIX}:${queue}` }: Relative): string {
  return bullmqQueue
}

export function jobKeyOf(job: Relative): string {
  return `${queueKeyOf(job)}:${job.id}`
}
