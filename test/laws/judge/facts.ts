// What follows from a history about each job. "May" errs towards yes, so that no law blames the cluster for a race.

import {
  type Act,
  type Event,
  type History,
  type Job,
  type Leap,
  type Listed,
  type Listing,
  type Rewound,
  type Run,
  type Scope,
  type Sent,
  type Standstill,
  type State,
  type Tick,
  tickOf,
  UNFINISHED,
} from '../history.ts'
import { QUEUES, type World } from '../world.ts'

export const NEVER = Number.POSITIVE_INFINITY

/** For so long a queue keeps finished jobs, less the time that a seed may really take. */
const HISTORY_MS = (7 * 24 - 1) * 3_600_000

/** A queue reads no events while so many of them wait as jobs. */
const READY_MAX = 1_000

/** What has happened to the operator's queues between a backup and its restore, or before their deletion. */
export type Undone = { readonly rewound: Rewound; readonly events: readonly Event[] }

/** Time goes on, and so do the queues of other teams. */
const OUTLASTING: readonly Event['type'][] = ['leap', 'written', 'received']

function withoutUndone(all: readonly Event[]): { events: readonly Event[]; undone: Undone[] } {
  let events = all
  const undone: Undone[] = []
  for (const rewound of all.filter(event => event.type === 'rewound')) {
    const isUndone = (event: Event): boolean =>
      !OUTLASTING.includes(event.type) && tickOf(event) > rewound.to && tickOf(event) < rewound.at
    undone.push({ rewound, events: events.filter(isUndone) })
    events = events.filter(event => !isUndone(event))
  }
  return { events, undone }
}

export class Facts {
  readonly world: World
  readonly allEvents: readonly Event[]
  /** Without those that are undone. All that follows is of these. */
  readonly events: readonly Event[]
  readonly undone: readonly Undone[]
  readonly sends: readonly Sent[]
  /** The first send of each job that has not been refused, or else its last one. */
  readonly sent = new Map<string, Sent>()
  readonly jobs: readonly Job[]
  /** Those that a standstill shows. No list tells the runs of a repeating job apart. */
  readonly listableJobs: readonly Job[]
  readonly runs: readonly Run[]
  readonly acts: readonly Act[]
  readonly listings: readonly Listing[]
  readonly leaps: readonly Leap[]
  /** True if the clock has leapt so far that finished jobs expire. One key with many backoffs can take that long. */
  readonly outlastsHistory: boolean
  readonly standstills: readonly Standstill[]
  readonly #runs: ReadonlyMap<string, Run[]>
  readonly #children: ReadonlyMap<string | null, Job[]>
  readonly #byId: ReadonlyMap<string, Sent[]>
  readonly #listed = new Map<Standstill, ReadonlyMap<string, Listed>>()
  readonly #removals = new Map<Job, readonly Act[]>()
  readonly #seenAt = new Map<string, Tick>()

  constructor({ world, events: allEvents }: History) {
    const { events, undone } = withoutUndone(allEvents)
    this.world = world
    this.allEvents = allEvents
    this.undone = undone
    this.events = events
    this.sends = events.filter(event => event.type === 'sent')
    this.runs = events.filter(event => event.type === 'run')
    this.acts = events.filter(event => event.type === 'act')
    this.listings = events.filter(event => event.type === 'listing')
    this.leaps = events.filter(event => event.type === 'leap')
    this.outlastsHistory = this.leaps.reduce((sum, { ms }) => sum + ms, 0) >= HISTORY_MS
    this.standstills = events.filter(event => event.type === 'standstill')
    for (const sent of this.sends)
      if ((this.sent.get(sent.job.name)?.outcome ?? 'refused') === 'refused')
        this.sent.set(sent.job.name, sent)
    this.jobs = Array.from(this.sent.values(), ({ job }) => job)
    this.listableJobs = this.jobs.filter(
      ({ way, queue }) => way !== 'cron' && QUEUES.some(one => one === queue),
    )
    this.#runs = Map.groupBy(this.runs, run => run.job)
    this.#children = Map.groupBy(this.jobs, job => job.parent)
    this.#byId = Map.groupBy(this.sent.values(), ({ job }) => `${job.queue} ${job.id}`)

    const see = (name: string, at: Tick): unknown => this.#seenAt.set(name, Math.min(at, this.seenAt(name)))
    for (const { job, begun } of this.runs) see(job, begun)
    for (const { names, heard } of this.listings) for (const name of names) see(name, heard)
    for (const standstill of this.standstills) {
      const all = Object.values(standstill.views).flatMap(view => view.jobs)
      this.#listed.set(standstill, new Map(all.map(one => [one.name, one])))
      for (const { name } of all) see(name, standstill.at)
    }
  }

  job(name: string): Job | undefined {
    return this.sent.get(name)?.job
  }

  sendOf({ name }: Job): Sent {
    return this.sent.get(name)!
  }

  runsOf({ name }: Job): readonly Run[] {
    return this.#runs.get(name) ?? []
  }

  // Families.

  childrenOf({ name }: Job): readonly Job[] {
    return this.#children.get(name) ?? []
  }

  descendantsOf(job: Job): Job[] {
    return this.childrenOf(job).flatMap(child => [child, ...this.descendantsOf(child)])
  }

  ancestorsOf({ parent }: Job): Job[] {
    const above = parent === null ? undefined : this.job(parent)
    return above === undefined ? [] : [above, ...this.ancestorsOf(above)]
  }

  // What was seen.

  /** When a handler or a list has first had it. */
  seenAt(name: string): Tick {
    return this.#seenAt.get(name) ?? NEVER
  }

  /** From when on it is sure to have been in its queue. A child gets there after its flow is acknowledged. */
  knownAt(job: Job): Tick {
    const { outcome, heard } = this.sendOf(job)
    return Math.min(this.seenAt(job.name), outcome === 'stored' && job.parent === null ? heard : NEVER)
  }

  listedAt(standstill: Standstill, { name }: Job): Listed | undefined {
    return this.#listed.get(standstill)!.get(name)
  }

  isUnfinishedAt(standstill: Standstill, job: Job): boolean {
    return UNFINISHED.some(state => state === this.listedAt(standstill, job)?.state)
  }

  standstillBefore(tick: Tick): Standstill | undefined {
    return this.standstills.findLast(({ at }) => at < tick)
  }

  standstillAfter(tick: Tick): Standstill | undefined {
    return this.standstills.find(({ at }) => at > tick)
  }

  /** Returns the standstills around an act, if only that act can have changed a job between them. */
  around(act: Act): readonly [Standstill, Standstill] | null {
    const before = this.standstillBefore(act.asked)
    const after = this.standstillAfter(act.heard)
    if (!act.isStill || before === undefined || after === undefined) return null
    // A second allows for the clocks of two threads.
    const isDue = (at: number | null): boolean => at !== null && at <= after.time + 1_000
    const hasTimePassed = Object.values(before.views).some(
      view =>
        isDue(view.nextCronAt) ||
        view.jobs.some(({ state, dueAt }) => (state === 'scheduled' || state === 'retrying') && isDue(dueAt)),
    )
    return hasTimePassed ? null : [before, after]
  }

  /** Returns the job that an act names by its id, unless that can mean several. */
  targetOf({ queue, scope: { id }, asked }: Act): Job | undefined {
    const all = this.#byId.get(`${queue} ${id}`) ?? []
    // BullMQ's numbers begin again after `obliterate`, and a job gets only one that is free.
    const isNumbered = all.every(({ job }) => job.way === 'bullmq' && !job.isIdChosen)
    const [only, other] = isNumbered ? all.filter(({ heard }) => heard < asked).slice(-1) : all
    return id === undefined || other !== undefined || only?.job.isIdShared ? undefined : only?.job
  }

  // What may have happened.

  /** True if it has a status for as long as it is unfinished, and afterwards. */
  keepsStatus(job: Job): boolean {
    const { settings, room } = this.world
    const isTrimmed = job.keepsNothing || job.isIdShared || settings.historyMax !== undefined || room !== null
    return !isTrimmed && !this.outlastsHistory
  }

  haveLocksEnded(from: Tick, to: Tick): boolean {
    return this.leaps.some(({ endsLocks, at }) => endsLocks && at > from && at < to)
  }

  mayHaveSucceeded(job: Job, by: Tick): boolean {
    const mayReturn = ({ end }: Run): boolean =>
      end === null || end.outcome === 'succeeded' || end.outcome === 'unstorable'
    return this.runsOf(job).some(run => run.begun < by && mayReturn(run))
  }

  mayHaveDied(job: Job, by: Tick): boolean {
    if (this.childrenOf(job).length > 0 || this.haveLocksEnded(this.sendOf(job).asked, by)) return true
    const mayKill = ({ end, isLast }: Run): boolean =>
      end === null ||
      ['rejected', 'unstorable', 'stopped'].includes(end.outcome) ||
      (end.outcome === 'failed' && isLast)
    return this.runsOf(job).some(run => run.begun < by && mayKill(run))
  }

  /** A full node adds the children of a flow as room becomes free. In the end it has added all. */
  mayWaitForRoom(job: Job, standstill: Standstill): boolean {
    return (
      this.world.room !== null &&
      !standstill.isEnd &&
      this.sendOf(job).outcome !== 'refused' &&
      (this.seenAt(job.name) > standstill.at || this.#mayBeAddedAgain(job, standstill)) &&
      this.ancestorsOf(job).some(one => this.listedAt(standstill, one) !== undefined)
    )
  }

  /** With small steps a key's third event is parked, and is no job until those before it have begun. */
  mayBeParked(job: Job, at: number): boolean {
    const isEvent = job.way === 'record' || job.way === 'replay'
    return isEvent && this.world.has.smallSteps && this.seenAt(job.name) > at
  }

  /** An event is no job until its queue has read it, which waits only while many jobs do, or with small steps another of its key. */
  mayBeUnread(job: Job, { at, views, isEnd }: Standstill): boolean {
    const { unread, jobs } = views[job.queue]!
    const isEvent = job.way === 'record' || job.way === 'replay'
    const isFull = this.world.room !== null || jobs.length >= READY_MAX
    const mayBeParked = this.world.has.smallSteps && jobs.some(one => one.key === (job.key ?? null))
    return isEvent && unread > 0 && (isFull || mayBeParked) && !isEnd && this.seenAt(job.name) > at
  }

  /** The retry of an ancestor adds a child again that is gone. */
  #mayBeAddedAgain(job: Job, standstill: Standstill): boolean {
    return (
      this.listedAt(standstill, job) === undefined &&
      this.ancestorsOf(job).some(one => this.mayBeRetried(one, 0, standstill.at))
    )
  }

  /** Without a look at its state. */
  isInScope(job: Job, queue: string, { id, key, lot }: Scope): boolean {
    const mayHaveId =
      id === undefined || job.id === id || (job.way === 'cron' && id.includes(job.name.split('@')[0]!))
    return job.queue === queue && mayHaveId && (key ?? job.key) === job.key && (lot ?? job.lot) === job.lot
  }

  mayMatch(act: Act, job: Job): boolean {
    // A run of cron is in the history only from when it begins.
    const isSent = job.way === 'cron' || this.sendOf(job).asked < act.heard
    if (!isSent || !this.isInScope(job, act.queue, act.scope)) return false
    const mayBeIn = (state: State): boolean => {
      if (state === 'dead') return this.mayHaveDied(job, act.heard)
      return state !== 'completed' || this.mayHaveSucceeded(job, act.heard)
    }
    return act.scope.states?.some(mayBeIn) ?? true
  }

  /** Returns the acts that may have removed or cancelled a job. Children that are still on their way go with any ancestor. */
  removalsOf(job: Job): readonly Act[] {
    if (!this.#removals.has(job)) this.#removals.set(job, this.#findRemovals(job))
    return this.#removals.get(job)!
  }

  #findRemovals(job: Job): Act[] {
    const ancestors = this.ancestorsOf(job)
    return this.acts.filter(act => {
      if ((act.effect !== 'remove' && act.effect !== 'cancel') || act.refusal !== undefined) return false
      if (this.mayMatch(act, job)) return true
      const isBelow = act.takesDescendants || this.seenAt(job.name) > act.asked
      if (isBelow && ancestors.some(one => this.mayMatch(act, one))) return true
      // BullMQ removes a parent with its last child.
      return act.isOfBullmq === true && this.descendantsOf(job).some(one => this.mayMatch(act, one))
    })
  }

  /** That includes its replacement by a later job with its id. */
  mayBeRemoved(job: Job, by: Tick, from: Tick = 0): boolean {
    const own = this.sendOf(job)
    const isRival = (other: Sent): boolean => other !== own && other.asked < by && other.heard > own.asked
    // A later job replaces only one that is delayed, and erases no dead one.
    const mayBeReplaced = job.isIdShared && job.isDelayed
    if (mayBeReplaced && this.#byId.get(`${job.queue} ${job.id}`)!.some(isRival)) return true
    return this.removalsOf(job).some(act => act.asked < by && act.heard > from)
  }

  /** Returns the acts that may have retried a job, or one of its ancestors. */
  retriesOf(job: Job): Act[] {
    const family = [job, ...this.ancestorsOf(job)]
    return this.acts.filter(act => act.effect === 'retry' && family.some(one => this.mayMatch(act, one)))
  }

  mayBeRetried(job: Job, from: Tick, to: Tick): boolean {
    return this.retriesOf(job).some(act => act.heard > from && act.asked < to)
  }

  /** Returns the cancel that has last been reported for a job or an ancestor, unless a retry by id has followed it. */
  cancelOf(job: Job, by: Tick): Act | undefined {
    const family = [job, ...this.ancestorsOf(job)]
    const last = this.acts.findLast(
      act =>
        act.heard < by &&
        (act.effect === 'retry'
          ? act.scope.id !== undefined
          : act.effect === 'cancel' && act.isChanged === true) &&
        family.some(one => one === this.targetOf(act)),
    )
    return last?.effect === 'cancel' ? last : undefined
  }
}

export function mayHaveChanged({ refusal, isChanged, count }: Act): boolean {
  return refusal === undefined && isChanged !== false && count !== 0
}
