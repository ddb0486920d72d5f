import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { LEADER_HEADER } from 'dmq-wire/rest/job-limits'
import type { RestAnswer, RestRequest } from 'dmq-wire/rest/request'

/** A script that sends a job and ends has nothing to gain from a search. */
const HOPS_BEFORE_SEARCH = 8
const SEARCH_EVERY_MS = 5_000
const ROUTES_MAX = 10_000

export type LeaderRoutesParts = {
  /** The addresses that the user has given, and those that a metadata node has named. */
  readonly urls: () => readonly string[]
  /** Resolves with the id of the broker that is ready at an address. Null: none is. */
  readonly brokerAt: (url: string) => Promise<string | null>
}

/**
 * Sends the calls of a queue to its leader, which saves them a hop. Responses name the leader only by its id: its own address may
 * be out of reach, or may not be meant for this client. No call waits for the search, and none goes to an address that has not
 * just answered as that broker.
 */
export class LeaderRoutes {
  readonly #parts: LeaderRoutesParts
  /** By the path of a call. */
  readonly #routes = new BoundedMap<string, string>(ROUTES_MAX)
  readonly #brokers = new Map<string, string>()
  /** Addresses that lead to several brokers. */
  readonly #proxies = new Set<string>()
  #hops = 0
  #nextSearchAt = 0

  constructor(parts: LeaderRoutesParts) {
    this.#parts = parts
  }

  urlFor(request: RestRequest): string | undefined {
    return this.#routes.size === 0 ? undefined : this.#routes.get(keyOf(request))
  }

  /** Takes note of a response from `url`. */
  heard(url: string, request: RestRequest, { headers }: RestAnswer): void {
    const leader = headers[LEADER_HEADER]
    if (typeof leader !== 'string') return
    // A leader does not name itself.
    if (this.#brokers.get(url) === leader) {
      this.#proxies.add(url)
      this.forget(url)
    }
    const found = [...this.#brokers].find(([, id]) => id === leader)
    if (found === undefined) this.#search()
    else this.#routes.setNewest(keyOf(request), found[0])
  }

  /** Called when an address has failed. It is used again only after a search has found it ready. */
  forget(url: string): void {
    if (!this.#brokers.delete(url)) return
    this.#nextSearchAt = performance.now() + SEARCH_EVERY_MS
    for (const [key, one] of this.#routes) if (one === url) this.#routes.delete(key)
  }

  #search(): void {
    const urls = this.#parts.urls()
    if (urls.length === 1 || ++this.#hops < HOPS_BEFORE_SEARCH || performance.now() < this.#nextSearchAt)
      return
    this.#hops = 0
    this.#nextSearchAt = performance.now() + SEARCH_EVERY_MS
    for (const url of urls.filter(one => !this.#proxies.has(one)))
      void this.#parts.brokerAt(url).then(id => (id === null ? this.forget(url) : this.#brokers.set(url, id)))
  }
}

function keyOf({ path }: RestRequest): string {
  const queryAt = path.indexOf('?')
  return queryAt < 0 ? path : path.slice(0, queryAt)
}
