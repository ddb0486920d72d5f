import type { MirrorAddress } from './address.ts'
import { Follower, type MirrorLag, type MirrorParts } from './follower.ts'
import type { MirrorIdentity } from './store.ts'

const STOP_MS = 1_000

/**
 * Entry point of this module: a copy of the metadata in the tables of a database, for users who want to query it. While this
 * node is the controller, the copy follows the image: in order, and each version once. It never holds up a commit. The
 * system writes the copy, and never reads it.
 */
export class Mirror {
  readonly #address: MirrorAddress
  readonly #parts: MirrorParts
  #term = 0
  /** Null while another node is the controller. */
  #follower: Follower | null = null

  constructor(address: MirrorAddress, parts: MirrorParts) {
    this.#address = address
    this.#parts = parts
  }

  /** Begins to mirror, once per term. This node is the controller, and its image holds everything that earlier controllers committed. */
  begin(identity: MirrorIdentity): void {
    if (this.#follower !== null && this.#term === identity.term) return
    this.end()
    this.#term = identity.term
    this.#follower = new Follower(this.#address, identity, this.#parts)
  }

  /** Ends mirroring: this node is not the controller any more. */
  end(): void {
    void this.#follower?.stop()
    this.#follower = null
  }

  /** Notes a change of the image. Call it after every change. */
  wake(): void {
    this.#follower?.wake()
  }

  /** Returns how far the tables are behind; null if this node is not the controller. */
  lag(): MirrorLag | null {
    return this.#follower?.lag() ?? null
  }

  /** Closes the connection to the database. A database that does not answer holds up nobody for long. */
  async stop(): Promise<void> {
    const follower = this.#follower
    this.#follower = null
    if (follower === null) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#parts.clock.timer(STOP_MS, resolve)
    await Promise.race([follower.stop(), promise])
    timer.cancel()
  }
}
