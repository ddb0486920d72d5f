// The states of a job, in the words that fit every kind. It stands apart from the schemas, so that a worker loads no schema library.

export const PHASES = [
  'scheduled',
  'available',
  'running',
  'retrying',
  'blocked',
  'completed',
  'dead',
] as const
export type Phase = (typeof PHASES)[number]

/** The phases that each word of a filter means, in the order in which a list has them. Three of the words are BullMQ's. */
export const PHASES_OF = {
  scheduled: ['scheduled'],
  available: ['available'],
  running: ['running'],
  retrying: ['retrying'],
  blocked: ['blocked'],
  completed: ['completed'],
  dead: ['dead'],
  delayed: ['scheduled', 'retrying'],
  active: ['running'],
  failed: ['dead'],
  unfinished: ['running', 'available', 'blocked', 'retrying', 'scheduled'],
  all: ['running', 'available', 'blocked', 'retrying', 'scheduled', 'dead', 'completed'],
} as const satisfies Record<string, readonly Phase[]>
export type StateFilter = keyof typeof PHASES_OF
export const STATE_FILTERS = Object.keys(PHASES_OF) as StateFilter[]

/**
 * The phases that each action takes, in the order in which it does. A job that moves meanwhile goes to a later one: the removal of a
 * retrying job makes the blocked ones with its key available. A dead job that is retried would be in time for a second retry.
 */
const ORDER_OF_CHANGES = {
  retry: ['scheduled', 'retrying', 'dead'],
  remove: ['scheduled', 'blocked', 'retrying', 'available', 'running', 'completed', 'dead'],
} as const satisfies Record<string, readonly Phase[]>

export function phasesToChange(action: 'retry' | 'remove', meant: readonly Phase[]): Phase[] {
  return ORDER_OF_CHANGES[action].filter(phase => meant.includes(phase))
}
