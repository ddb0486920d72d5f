import type { Clock } from '../../shared/io/clock.ts'
import type { Hello, KeyFinding, SessionDialer } from '../../shared/io/session.ts'
import type { BrokerEvents } from './events.ts'

type Parts = { readonly dialer: SessionDialer; readonly clock: Clock; readonly events: BrokerEvents }

/** Interval in which a node with another key checks whether the controller has that key by now. */
const AGAIN_MS = 2_000

/**
 * Checks whether this node has the controller's cluster key. Registration and heartbeats do not prove it; every answer to a
 * dialled session does. So the node asks for one before it registers anything. A node that has never had the key says nothing
 * more to the controller until it has. If the key is not shown (as behind a proxy that lets no session through), the
 * node goes on as if the key were right.
 */
export class KeyCheck {
  readonly #parts: Parts
  #finding: KeyFinding = 'unproven'
  #wasSame = false
  /** Address of the controller that showed the finding. */
  #url = ''
  #askedUrl = ''
  #askAgainAt = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** This node has another key than the controller, and never had the right one. */
  get isUnauthenticated(): boolean {
    return this.#finding === 'other' && !this.#wasSame
  }

  /** Explains the wrong key to people; null: nothing speaks against the key. */
  get fault(): string | null {
    if (this.#finding !== 'other') return null
    return `the controller at ${this.#url} has another cluster key: give this node the cluster key file of the metadata nodes, and start it again`
  }

  /** Notes whether the node at `url` has the same key, as its answer to a new session has shown. */
  shown(url: string, finding: KeyFinding): void {
    const before = this.#finding
    if (this.#wasSame && finding === 'unproven') return
    this.#finding = finding
    this.#url = url
    this.#wasSame ||= finding === 'same'
    const { events } = this.#parts
    if (finding === 'other' && before !== 'other') events.keyOther({ url, takesPart: this.#wasSame })
    if (finding === 'same' && before === 'other') events.keySame({ url })
  }

  /** Dials a session to check the key. Must be called before a registration, and by a stranger. A controller that does not answer shows nothing. */
  async ask(url: string, hello: Hello): Promise<void> {
    const { dialer, clock } = this.#parts
    const isKnown = this.#finding === 'same' || (this.#finding === 'unproven' && this.#askedUrl === url)
    if (dialer.compareKeys === undefined || isKnown) return
    if (this.#finding === 'other' && clock.monotonic() < this.#askAgainAt) return
    const finding = await dialer.compareKeys(url, hello)
    this.#askAgainAt = clock.monotonic() + AGAIN_MS
    if (finding === null) return
    this.#askedUrl = url
    this.shown(url, finding)
  }
}
