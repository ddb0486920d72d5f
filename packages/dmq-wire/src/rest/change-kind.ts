// Whose business a change of jobs is. That follows from what it does: its fields may make an `add` a removal.

import { parseDeduplicationId } from './bullmq-deduplication.ts'

export type Kind = 'send' | 'work' | 'operate' | 'tellOfPause' | 'manage'
/** Nothing has passed a schema yet. So a value of an unexpected type never counts as a harmless one. */
export type Given = Readonly<Record<string, unknown>>

/** A send with the id of a job in one of these states takes its place. */
const REPLACED_BY_SENDERS: readonly unknown[] = ['delayed', 'completed', 'failed']
/** A job scheduler of BullMQ ends if its next job is replaced, or if the id of a later one is taken. */
const ID_OF_SCHEDULER = /^repeat:.*:\d{13,}$/s
/** With these a job passes for that of a scheduler, which `drain` and `clean` leave, and no stall fails. */
const FIELDS_OF_SCHEDULER = ['scheduler', 'isNextRun']
const EVENTS_OF_PAUSE: readonly unknown[] = ['paused', 'resumed']

/** Senders add, and workers change the jobs whose locks they name. An operator moves and removes jobs, and writes nothing into them. */
export function kindOfChange(name: string, given: Given): Kind {
  switch (name) {
    case 'add':
      return onlySends(given) ? 'send' : 'manage'
    case 'signal':
    case 'unschedule':
      return 'send'
    case 'take':
      return 'work'
    case 'attach':
    case 'end':
    case 'step':
    case 'update':
    case 'log':
      return typeof given.lock === 'number' ? 'work' : 'manage'
    case 'cancel':
    case 'detach':
    case 'move':
    case 'moveAll':
    case 'remove':
    case 'removeAll':
      return given.fields === undefined ? 'operate' : 'manage'
    // Any other name is refused, and not only those of the queue's own events: BullMQ takes `completed:7` for the end of job 7.
    case 'publish':
      return EVENTS_OF_PAUSE.includes(given.event) && Object.keys(fieldsOf(given.fields)).length === 0
        ? 'tellOfPause'
        : 'manage'
    default:
      return 'manage'
  }
}

/** A job with a `past` can be failed from the start, and then its `keepFailed` removes the other failed jobs at once. */
function onlySends({ id = '', replaces = [], unless, past, fields, adopts }: Given): boolean {
  const { note } = fieldsOf(unless)
  return (
    past === undefined &&
    // Its parent would get the result of another sender's job.
    adopts === undefined &&
    Array.isArray(replaces) &&
    replaces.every(state => REPLACED_BY_SENDERS.includes(state)) &&
    // `unless` returns the text of its note, or sets it. Other notes hold job schedulers, rate limits and the data of jobs.
    (unless === undefined || (typeof note === 'string' && parseDeduplicationId(note) !== null)) &&
    !(typeof id === 'object' || ID_OF_SCHEDULER.test(`${id}`)) &&
    !FIELDS_OF_SCHEDULER.some(name => Object.hasOwn(fieldsOf(fields), name))
  )
}

export function fieldsOf(value: unknown): Given {
  return typeof value === 'object' && value !== null ? (value as Given) : {}
}

/** Returns the kinds of the descendants of a change, each with its queue. */
export function kindsOfDescendants({ descendants }: Given): (readonly [queue: string, Kind])[] {
  const all = new Map<string, readonly [string, Kind]>()
  for (const one of Array.isArray(descendants) ? descendants : []) {
    const { queue } = fieldsOf(one)
    const own = [typeof queue === 'string' ? queue : '', kindOfChange('add', fieldsOf(one))] as const
    all.set(own.join(' '), own)
  }
  return [...all.values()]
}
