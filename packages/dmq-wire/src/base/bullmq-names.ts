// The names that the queues of BullMQ have in DMQ, and back.

export const USUAL_PREFIX = 'bull'
/** BullMQ counts attempts and stalls itself. This limit of its queues only ends a job that kills each worker before that can fail it. */
export const BULLMQ_DELIVERIES = 100

/** What a queue's name cannot have, what would look like an escape or the end of a prefix, and what DMQ's own topics begin or end with. */
const ESCAPED = /[^\w.-]|_(?=x[0-9a-f]{2})|^[_.-]|-$|(?<=-)-|(?<=^dlq)\.|\.(?=scheduled$)/gu

function escaped(part: string): string {
  return part.replace(ESCAPED, character => Buffer.from(character).toString('hex').replace(/../g, '_x$&'))
}

export function escapedNameOf(name: string, prefix: string): string {
  return prefix === USUAL_PREFIX ? escaped(name) : `${escaped(prefix) || '_x00'}--${escaped(name)}`
}

/** Returns the name in DMQ of the queue that is shown as `name`, or as `prefix:name`. BullMQ allows no colon in a name. */
export function escapedDisplayName(displayName: string): string {
  const colon = displayName.lastIndexOf(':')
  return escapedNameOf(displayName.slice(colon + 1), colon < 0 ? USUAL_PREFIX : displayName.slice(0, colon))
}

/** Returns the name that the application gave a queue of BullMQ. One that was too long has lost its end, and stays as it is. */
export function displayNameOf(queue: string): string {
  try {
    const parts = queue
      .split('--')
      .map(part => (part === '_x00' ? '' : part.replace(/_x(?=[0-9a-f]{2})/g, '%')))
    const name = parts.map(decodeURIComponent).join(':')
    return escapedDisplayName(name) === queue ? name : queue
  } catch {
    return queue
  }
}

type Settings = {
  readonly isBullmq: boolean | null
  readonly deliveriesMax: number
}

/** Nothing marks the queues of 0.6 and 0.7, so their settings and names must tell. */
export function isQueueOfBullmq(queue: string, { isBullmq, deliveriesMax }: Settings): boolean {
  return isBullmq ?? (deliveriesMax === BULLMQ_DELIVERIES || /_x[0-9a-f]{2}/.test(queue))
}
