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
