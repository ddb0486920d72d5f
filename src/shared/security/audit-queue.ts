import type { AuditEvent, AuditFacts } from './audit-event.ts'

const EVENTS_MAX = 20_000
const DROPPED_AT_ONCE = 100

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

  add(facts: AuditFacts & { readonly count?: number }): void {
    const id = `${this.#node}.${this.#run}.${++this.#sequence}`
    const event = { id, time: new Date(this.#now()).toISOString(), node: this.#node, ...facts }
    // Strangers are one owner, whichever names they try.
    const owner = facts.type === 'loginFailed' ? 'strangers' : (facts.principal ?? '')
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
      const gap = this.#gap
      this.#gap = null
      if (gap !== null)
        this.add({
          type: 'gap',
          count: gap.count,
          detail: `events since ${gap.since} could not be stored in time, and are missing`,
        })
    }
    return { events: some.map(({ event }) => event), stored }
  }

  #remove(waiting: Waiting): void {
    this.#waiting.delete(waiting)
    const own = this.#byOwner.get(waiting.owner)
    if (own?.delete(waiting) && own.size === 0) this.#byOwner.delete(waiting.owner)
  }
}
