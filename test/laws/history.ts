// What each client has asked and heard, and when each handler has begun and ended. It is all that the laws know.

import type { Library, World } from './world.ts'

/** Counts the moments of a history. Of two, the lower came first. */
export type Tick = number

export const UNFINISHED = ['scheduled', 'available', 'running', 'retrying', 'blocked'] as const
export const STATES = [...UNFINISHED, 'completed', 'dead'] as const
export type State = (typeof STATES)[number]

export type Job = {
  /** No other job has it. It travels in the value, since ids are what is being judged. */
  readonly name: string
  readonly queue: string
  /** `record`: it was written to the topic. `replay`: so was this copy of a dead letter. */
  readonly way: Library | 'command' | 'record' | 'replay' | 'cron'
  /** Null: the cluster has chosen it, and has not told. */
  readonly id: string | null
  readonly isIdChosen: boolean
  /** True: other jobs have its id too. */
  readonly isIdShared: boolean
  /** True: it reserves its id. */
  readonly isUnique: boolean
  readonly key: string | null
  /** A field of its value, for searches. */
  readonly lot: string
  readonly priority: number
  /** Null: those of its queue. */
  readonly attempts: number | null
  readonly isDelayed: boolean
  /** True: its status is to go when it has finished. */
  readonly keepsNothing: boolean
  readonly parent: string | null
  readonly ifFailed: 'failParent' | 'wait' | 'ignore' | 'runParent'
  /** True: the handler of its parent has added it. */
  readonly isAddedLater: boolean
}

type Call = { readonly asked: Tick; readonly heard: Tick }
export type Refusal = { readonly code: string; readonly message: string }

/** The jobs of one call have the same ticks, and stand in the history in their order. */
export type Sent = Call & {
  readonly type: 'sent'
  readonly job: Job
  readonly call: string
  readonly outcome: 'stored' | 'duplicate' | 'refused' | 'unknown'
  readonly refusal?: Refusal | undefined
}

/** `unstorable`: it has returned what cannot be stored. `stopped`: a call in the handler has failed. */
export type Outcome = 'succeeded' | 'unstorable' | 'failed' | 'rejected' | 'postponed' | 'waited' | 'stopped'

export type Run = {
  readonly type: 'run'
  readonly job: string
  readonly library: Library
  readonly begun: Tick
  readonly id: string
  /** Undefined: this library does not tell. */
  readonly runId: string | undefined
  readonly key: string | null | undefined
  readonly isTraced: boolean | undefined
  readonly dueAt: number | undefined
  readonly attempt: number
  readonly isLast: boolean
  /** How often it has waited for children that its handler added. */
  readonly waits: number
  /** Null while it runs. `isAborted`: its worker had given it up by then. */
  readonly end: RunEnd | null
}

export type RunEnd = {
  readonly at: Tick
  readonly outcome: Outcome
  readonly isAborted: boolean
  readonly refusal?: Refusal | undefined
}

/** A job must match all that is given. */
export type Scope = {
  readonly id?: string | undefined
  readonly states?: readonly State[] | undefined
  readonly key?: string | undefined
  readonly lot?: string | undefined
}

/** What a command or call is asked to do. */
export type Intent = {
  readonly call: string
  readonly queue: string
  /** `move`: to another time or priority. `limit`: it pauses or limits jobs, or ends that. */
  readonly effect: 'remove' | 'cancel' | 'retry' | 'move' | 'limit' | 'none'
  readonly scope: Scope
  readonly takesDescendants?: boolean | undefined
  /** True: it is meant only for a job that waits for the time with which it was sent. */
  readonly isForDelayed?: boolean | undefined
  /** True: it need not take all that its scope has. */
  readonly isPartial?: boolean | undefined
  /** True: it is a call of BullMQ, for which Redis's rules come first. */
  readonly isOfBullmq?: boolean | undefined
  /** The codes with which it may be refused. */
  readonly mayFailWith?: readonly string[] | undefined
  readonly mustFail?: boolean | undefined
  /** `other`: another team has made the call, on its own queue. `replay`: the queue `audit` reads its topic again. */
  readonly by?: 'other' | 'replay' | undefined
}

/** The call with which a seed ends. */
export const LIFTED = 'all limits are lifted'

/** What it has reported. */
export type Report = {
  readonly count?: number | undefined
  readonly isChanged?: boolean | undefined
  /** True: it is stored, and has said that not all queues of its flow have applied it. */
  readonly isIncomplete?: boolean | undefined
  /** The settings that it has given to its queue. */
  readonly sets?:
    | { readonly attempts?: number; readonly maxRunning?: number; readonly fair?: boolean }
    | undefined
}

export type Act = Call &
  Intent &
  Report & {
    readonly type: 'act'
    /** True: it is all that has happened between two standstills. */
    readonly isStill: boolean
    readonly refusal?: Refusal | undefined
  }

/** All pages of a list, read while workers ran. */
export type Listing = Call & {
  readonly type: 'listing'
  readonly call: string
  readonly queue: string
  readonly scope: Scope
  readonly names: readonly string[]
}

/** The unfinished jobs, read as soon as a call on the flow below `root` has resolved. The workers are paused until the next standstill. */
export type Glimpse = {
  readonly type: 'glimpse'
  readonly at: Tick
  readonly call: string
  readonly root: string
  /** False: the call adds or revives jobs. */
  readonly removes: boolean
  readonly names: readonly string[]
}

export type Leap = {
  readonly type: 'leap'
  readonly at: Tick
  readonly ms: number
  readonly endsLocks: boolean
}

/** The operator's queues are deleted, and are as they were at an earlier standstill again. `to` 0: they are new. */
export type Rewound = {
  readonly type: 'rewound'
  readonly at: Tick
  readonly call: string
  readonly to: Tick
}

export type Listed = {
  /** For the runs of a repeating job, that of its definition: a list does not tell them apart. */
  readonly name: string
  readonly id: string | null
  readonly runId: string
  readonly state: State
  readonly attempts: number | null
  readonly waitsForChildren: boolean
  readonly key: string | null
  readonly priority: number | null
  readonly dueAt: number | null
  readonly reason: string | null
}

export type Counts = Readonly<Record<State, number>>

/** A queue as its lists and counts show it. */
export type View = {
  /** Those of each state, in the order of their list. */
  readonly jobs: readonly Listed[]
  /** Each way to count them, by its name. */
  readonly counts: Readonly<Record<string, Partial<Counts>>>
  /** As `dmq queue describe` has them. */
  readonly settings: Readonly<Record<string, unknown>>
  readonly isBullmq: boolean
  readonly isPaused: boolean
  /** Events that are no jobs yet. */
  readonly unread: number
  /** The age of the oldest job that waits for a worker or for its key, as the alerts see it. */
  readonly oldestMs: number
  /** Links from parents to their children. */
  readonly links: number
  readonly nextCronAt: number | null
  /** The job schedulers of BullMQ. Left out: the world has none. */
  readonly schedulers?: readonly string[]
  /** Left out: the operator has not looked this closely. */
  readonly details?: Details
}

export type Details = {
  readonly explained: { readonly codes: readonly string[]; readonly text: string }
  /** The unfinished jobs and unread events that a purge would drop. */
  readonly purgePreview: number
  readonly keys: readonly (string | null)[]
  readonly crons: readonly { readonly name: string; readonly dueAt: number; readonly outcome: string }[]
}

/** The workers are paused, and nothing is on its way. */
export type Standstill = {
  readonly type: 'standstill'
  readonly at: Tick
  /** By the cluster's clock: when the look began, and when it ended. */
  readonly since: number
  readonly time: number
  /** True: all limits were lifted, and the workers have had all the time that they need. */
  readonly isEnd: boolean
  readonly views: Readonly<Record<string, View>>
}

/** Of an event: its key and the values of its headers in hexadecimal, and its value as JSON. */
export type Data = {
  readonly key: string | null
  readonly value: string
  readonly headers: readonly string[]
}

/** An event in the topic `feed` is acknowledged. `position`: as `0-17`. */
export type Written = {
  readonly type: 'written'
  readonly at: Tick
  readonly position: string
  readonly data: Data
}

/** The handler of another team's queue has begun. `key`: as text. */
export type Received = {
  readonly type: 'received'
  readonly at: Tick
  readonly queue: string
  readonly runId: string
  readonly key: string | null
  readonly data: Data
}

/** What the queue with steps, and the one that takes its events in batches, have done. */
export type Durable = { readonly type: 'durable'; readonly at: Tick } & (
  | { readonly what: 'stepBegun' | 'stepStored'; readonly job: string }
  /** `to`: a job or a key. `value` names it. */
  | { readonly what: 'signalSent'; readonly to: string; readonly value: string }
  | { readonly what: 'signalGot'; readonly job: string; readonly key: string; readonly value: string }
  /** Each event with the job that has published it, and its own run id. */
  | { readonly what: 'batch'; readonly events: readonly { job: string; key: string; runId: string }[] }
  /** Nothing moves any more. `waits`: for its signal. */
  | {
      readonly what: 'end'
      readonly jobs: readonly { job: string; key: string; state: State; waits: boolean }[]
    }
)

export type Event =
  Durable | Sent | Run | Act | Listing | Glimpse | Leap | Rewound | Standstill | Written | Received

export type History = { readonly world: World; readonly events: readonly Event[] }

export function tickOf(event: Event): Tick {
  return event.type === 'run' ? event.begun : 'at' in event ? event.at : event.asked
}

/** `jobs`: those that a reader cares for. A standstill shows only these. */
export function lineOf(event: Event, jobs: readonly string[]): string {
  return `${`${tickOf(event)}`.padStart(6)}  ${textOf(event, jobs).slice(0, 400)}`
}

function textOf(event: Event, jobs: readonly string[]): string {
  switch (event.type) {
    case 'sent':
      return `${event.call} ${jobText(event.job)}: ${event.outcome}${refusalText(event)} (at ${event.heard})`
    case 'run': {
      const { job, library, attempt, runId, end } = event
      const how =
        end === null
          ? 'runs'
          : `${end.outcome}${end.isAborted ? ', aborted' : ''}${refusalText(end)} (at ${end.at})`
      return `${job} begins in ${library}, as attempt ${attempt}${runId ? ` of run ${runId}` : ''}: ${how}`
    }
    case 'act': {
      const { call, queue, scope, count, isChanged, isStill, heard } = event
      const report = event.refusal
        ? `refused${refusalText(event)}`
        : (count ?? isChanged ?? JSON.stringify(event.sets) ?? 'done')
      return `${call} ${queue} ${scopeText(scope)}${isStill ? ', with workers paused' : ''}: ${report} (at ${heard})`
    }
    case 'listing':
      return `${event.call} ${event.queue} ${scopeText(event.scope)}: ${event.names.length} jobs (at ${event.heard})`
    case 'glimpse':
      return `right after ${event.call} these are unfinished: ${event.names.filter(name => name.startsWith(event.root)).join(' ')}`
    case 'written':
      return `the event ${event.position} is written: ${JSON.stringify(event.data)}`
    case 'received':
      return `${event.queue} runs ${event.runId}: ${JSON.stringify(event.data)}`
    case 'durable':
      return JSON.stringify(event)
    case 'leap':
      return `the clock leaps by ${event.ms / 1_000} s${event.endsLocks ? ', and locks end' : ''}`
    case 'rewound':
      return `${event.call}: the queues are ${event.to === 0 ? 'new' : `as at ${event.to}`}`
    case 'standstill': {
      const listed = Object.values(event.views).flatMap(view => view.jobs)
      const stateOf = (name: string): string =>
        listed
          .filter(one => one.name === name)
          .map(one => `${one.state}${one.reason ? ` (${one.reason.slice(0, 60)})` : ''}`)
          .join(' and ') || 'in no list'
      return ['standstill', ...jobs.slice(0, 4).map(name => `${name} is ${stateOf(name)}`)].join('; ')
    }
  }
}

function jobText({ name, queue, way, id, key, parent, ifFailed, ...rest }: Job): string {
  const more = Object.entries(rest).filter(([, value]) => value)
  const child = parent === null ? '' : `, child of ${parent} (${ifFailed})`
  return `${name} to ${queue} (${way}, id ${id}, key ${key?.slice(0, 20) ?? null}${child}; ${more.map(([name, value]) => (value === true ? name : `${name} ${value}`)).join(', ')})`
}

function scopeText({ key, ...scope }: Scope): string {
  return JSON.stringify({ ...scope, key: key?.slice(0, 20) })
}

function refusalText({ refusal }: { readonly refusal?: Refusal | undefined }): string {
  return refusal === undefined ? '' : ` with ${refusal.code}: ${refusal.message.slice(0, 200)}`
}
