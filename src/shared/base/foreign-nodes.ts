import { withoutScheme } from 'dmq-wire/base/node-address'

/** The process that sends a request to another node, as it names itself. It has proved the cluster key. */
export type Sender = {
  readonly kind: 'metadata' | 'storage'
  readonly id: number
  /** New at each start. Null: it is a command that has the key. */
  readonly incarnationId: string | null
  /** Where it says that it serves. Null: it does not say. */
  readonly url: string | null
  /** Null: it belongs to no cluster yet, or does not say. */
  readonly clusterId: string | null
}

/** A process that has the cluster key and the id of a node, and is not that node: most often a copy of its disk. */
export type ForeignNode = Pick<Sender, 'kind' | 'id' | 'url'> & {
  /** Set if it belongs to another cluster. */
  readonly otherClusterId?: string
  readonly reason: string
  /** Epoch milliseconds of its first refusal. */
  readonly since: number
}

/** A foreign node that has not called for this long is gone. */
const FORGOTTEN_MS = 5 * 60_000
export const FOREIGN_NODES_MAX = 8

type Sighting = { readonly stranger: ForeignNode; incarnationId: string | null; at: number }

/** The foreign nodes that a node has refused lately, for its log, its metrics and `dmq explain`. */
export class ForeignNodes {
  readonly #now: () => number
  readonly #onFirstRefusal: (stranger: ForeignNode) => void
  /** By node and address, so that a copy which restarts again and again is one foreign node. */
  readonly #sightings = new Map<string, Sighting>()

  constructor(now: () => number, onFirstRefusal: (stranger: ForeignNode) => void) {
    this.#now = now
    this.#onFirstRefusal = onFirstRefusal
  }

  refused(
    { kind, id, url, incarnationId }: Omit<Sender, 'clusterId'>,
    reason: string,
    otherClusterId?: string,
  ): void {
    const at = this.#forgetOld()
    const key = `${kind} ${id} ${url}`
    const known = this.#sightings.get(key)
    if (known !== undefined) return void Object.assign(known, { incarnationId, at })
    if (this.#sightings.size >= FOREIGN_NODES_MAX) return

    const stranger = {
      kind,
      id,
      url,
      reason,
      since: Math.round(at),
      ...(otherClusterId && { otherClusterId }),
    }
    this.#sightings.set(key, { stranger, incarnationId, at })
    this.#onFirstRefusal(stranger)
  }

  /** Takes back the refusals of a process: this node had only not heard of it yet. */
  admitted(incarnationId: string): void {
    for (const [key, sighting] of this.#sightings)
      if (sighting.incarnationId === incarnationId) this.#sightings.delete(key)
  }

  get recent(): ForeignNode[] {
    this.#forgetOld()
    return Array.from(this.#sightings.values(), ({ stranger }) => stranger)
  }

  #forgetOld(): number {
    const now = this.#now()
    for (const [key, { at }] of this.#sightings) if (now - at > FORGOTTEN_MS) this.#sightings.delete(key)
    return now
  }
}

/** Returns a name such as `a process at host:9091 that calls itself metadata node 1`. */
export function foreignNodeName({ kind, id, url }: Pick<ForeignNode, 'kind' | 'id' | 'url'>): string {
  return `a process${url === null ? '' : ` at ${withoutScheme(url)}`} that calls itself ${kind} node ${id}`
}
