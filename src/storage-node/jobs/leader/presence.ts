import type { Presence, PresenceBody } from 'dmq-wire/rest/presence-schemas'

const LISTED_MS = 25_000
const CLIENTS_MAX = 10_000

/** The clients that have lately said their names. Nothing is stored, so a new leader learns them within seconds. */
export class PresentClients {
  /** By their names, in the order in which they were heard. */
  readonly #all = new Map<string, Presence['clients'][number] & { readonly until: number }>()

  /** `now`: by a monotonic clock. */
  tell({ client }: PresenceBody, now: number): Presence {
    for (const { name, until } of this.#all.values()) {
      if (until > now) break
      this.#all.delete(name)
    }
    if (client === undefined)
      return { clients: Array.from(this.#all.values(), ({ name, role }) => ({ name, role })) }
    const { name, role, leaves } = client
    this.#all.delete(name)
    if (leaves !== true && this.#all.size < CLIENTS_MAX)
      this.#all.set(name, { name, role, until: now + LISTED_MS })
    return { clients: [] }
  }
}
