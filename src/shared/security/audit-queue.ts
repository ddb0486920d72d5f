import type { AuditEvent, AuditFacts } from './audit-event.ts'

const EVENTS_MAX = 20_000
const DROPPED_AT_ONCE = 100

type CountedFacts = AuditFacts & { readonly count?: number }
type Waiting = { readonly event: AuditEvent; readonly owner: string }

/**
 * The events of one node that are not stored yet, the oldest first. When it is full, the user with the most events loses its
 * oldest ones, so that a flood pushes out nothing of others. A `gap` event then says how many are missing.
 */
export class AuditQueue {
  /** Events that were dropped, since the node started. */
  dropped = 0
  readonly #node: string
  readonly #run: string
  readonly #now: () => number
  readonly #waiting = new Set<Waiting>()
  readonly #byOwner = new Map<string, Set<Waiting>>()
  #sequence = 0
  #gap: { count: number; readonly since: string } | null = null

  /** `now`: epoch milliseconds. */
  constructor(node: string, now: () => number) {
    this.#node = node
    this.#now = now
    this.#run = Math.round(now()).toString(36)
  }

  get size(): number {
    return this.#waiting.size
  }

  add(facts: CountedFacts): void {
    this.addEvent(this.#eventOf(facts))
  }

  #eventOf(facts: CountedFacts): AuditEvent {
    const id = `${this.#node}.${this.#run}.${++this.#sequence}`
    return { id, time: new Date(this.#now()).toISOString(), node: this.#node, ...facts }
  }

  /** Takes an event that has its id and time already, such as one from before a restart. */
  addEvent(event: AuditEvent): void {
    // Unauthenticated clients are one owner, whichever names they try.
    const owner = event.type === 'loginFailed' ? 'strangers' : (event.principal ?? '')
    const waiting = { event, owner }
    this.#waiting.add(waiting)
    this.#byOwner.set(owner, (this.#byOwner.get(owner) ?? new Set()).add(waiting))
    if (this.#waiting.size > EVENTS_MAX) this.#dropSome()
  }

  #dropSome(): void {
    const most = this.#byOwner.values().reduce((a, b) => (b.size > a.size ? b : a))
    for (const waiting of most.values().take(DROPPED_AT_ONCE).toArray()) {
      this.#gap ??= { count: 0, since: waiting.event.time }
      this.#gap.count += 1
      this.dropped += 1
      this.#remove(waiting)
    }
  }

  /** Returns the oldest events, and a function to call when they are stored. */
  next(countMax: number): { readonly events: AuditEvent[]; readonly stored: () => void } {
    const some = this.#waiting.values().take(countMax).toArray()
    const stored = (): void => {
      for (const waiting of some) this.#remove(waiting)
      const gap = this.#takeGap()
      if (gap !== null) this.addEvent(gap)
    }
    return { events: some.map(({ event }) => event), stored }
  }

  /** Empties the queue, and returns its events. The last one tells of those that were dropped, if there are any. */
  takeAll(): AuditEvent[] {
    const events = Array.from(this.#waiting, ({ event }) => event)
    this.#waiting.clear()
    this.#byOwner.clear()
    const gap = this.#takeGap()
    return gap === null ? events : [...events, gap]
  }

  #takeGap(): AuditEvent | null {
    if (this.#gap === null) return null
    const { count, since } = this.#gap
    this.#gap = null
    const detail = `events since ${since} could not be stored in time, and are missing`
    return this.#eventOf({ type: 'gap', count, detail })
  }

  #remove(waiting: Waiting): void {
    this.#waiting.delete(waiting)
    const own = this.#byOwner.get(waiting.owner)
    if (own?.delete(waiting) && own.size === 0) this.#byOwner.delete(waiting.owner)
  }
}
