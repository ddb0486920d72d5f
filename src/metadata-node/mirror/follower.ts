import { backoffMs } from 'dmq-wire/base/backoff'
import { messageOf } from 'dmq-wire/base/errors'
import type { Clock } from '../../shared/io/clock.ts'
import type { MirrorAddress } from './address.ts'
import { type MirrorSource, nextBatch, type Position } from './batch.ts'
import type { MirrorEvents } from './events.ts'
import { Pruning } from './pruning.ts'
import { type MirrorIdentity, MirrorRefusal, MirrorStore } from './store.ts'
import type { Step } from './tables.ts'

export type MirrorParts = {
  readonly source: MirrorSource
  readonly clock: Clock
  readonly events: MirrorEvents
  /** Age in milliseconds at which rows of the history are deleted, by the time of their commands. Left out: none are deleted. */
  readonly historyMs?: number
}

export type MirrorLag = {
  /** Log entries between the mirrored version and that of the image. */
  readonly versions: number
  /** Milliseconds since the oldest change that is not mirrored; 0: all changes are mirrored. */
  readonly ms: number
  readonly connected: boolean
}

/** Pause between two transactions. Changes that come meanwhile share the next one. */
const PAUSE_MS = 20
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 2_000
/** Pause after a refusal: an operator may put things right. */
const REFUSED_RETRY_MS = 30_000

/** Thrown when this node is not the controller any more: the transaction is rolled back. */
class Stopped extends Error {}

/** Keeps the tables up to date with the image while this node is the controller. */
export class Follower {
  readonly #address: MirrorAddress
  readonly #identity: MirrorIdentity
  readonly #parts: MirrorParts
  readonly #pruning: Pruning
  readonly #over: Promise<void>
  #stopped = false
  #store: MirrorStore | null = null
  #connected = false
  /** Reason why mirroring fails; null while it works. */
  #trouble: string | null = null
  #failures = 0
  #mirrored: number
  /** Monotonic time since when changes wait to be mirrored; null: everything is mirrored. */
  #behindSince: number | null
  /** Ends a wait for the next change; null: nobody waits for one. */
  #awaken: (() => void) | null = null
  /** Ends a pause. */
  #resume: (() => void) | null = null
  #waking = false

  constructor(address: MirrorAddress, identity: MirrorIdentity, parts: MirrorParts) {
    this.#address = address
    this.#identity = identity
    this.#parts = parts
    this.#pruning = new Pruning(parts.historyMs ?? null, parts.clock)
    // The position of the tables is unknown until the database answers. Until then, the lag counts from here.
    this.#mirrored = parts.source.image.version
    this.#behindSince = parts.clock.monotonic()
    this.#over = this.#run()
  }

  /** Notes a change of the image. Call it after every change. */
  wake(): void {
    this.#behindSince ??= this.#parts.clock.monotonic()
    if (this.#waking) return
    this.#waking = true
    this.#parts.clock.afterPending(() => {
      this.#waking = false
      this.#awaken?.()
    })
  }

  lag(): MirrorLag {
    const { source, clock } = this.#parts
    return {
      versions: Math.max(0, source.image.version - this.#mirrored),
      ms: this.#behindSince === null ? 0 : clock.monotonic() - this.#behindSince,
      connected: this.#connected,
    }
  }

  /** Stops, and rolls back a transaction that is under way. Resolves when the connection to the database is closed. */
  async stop(): Promise<void> {
    this.#stopped = true
    this.#awaken?.()
    this.#resume?.()
    await this.#store?.close().catch(() => {})
    await this.#over
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      const store = new MirrorStore(this.#address)
      this.#store = store
      try {
        await store.prepare()
        await this.#follow(store)
      } catch (error) {
        if (!this.#stopped) this.#failed(error)
      }

      this.#connected = false
      await store.close().catch(() => {})
      await this.#pause(this.#retryMs())
    }
  }

  async #follow(store: MirrorStore): Promise<void> {
    if (this.#stopped) return

    let position = await store.claim(this.#identity)
    this.#connected = true
    if (this.#failures === 0)
      this.#parts.events.following({ address: this.#address.shown, version: position.version })
    this.#arrived(position)
    if (this.#isCurrent(position)) this.#works(position)

    for (;;) {
      await this.#changed(position)
      if (this.#stopped) return
      await this.#pruning.step(store, this.#identity)
      if (!this.#isCurrent(position)) position = await this.#advance(store, position)
      await this.#pause(PAUSE_MS)
    }
  }

  async #advance(store: MirrorStore, from: Position): Promise<Position> {
    const { source, clock, events } = this.#parts
    const begun = clock.monotonic()
    const batch = nextBatch(source, from, this.#identity.recoveryEpoch)

    let rows = 0
    const told = (step: Step) => {
      if (this.#stopped) throw new Stopped()
      rows += 'rows' in step ? step.rows.length : 0
      return 'rows' in step && step.rows.length === 0 ? this.#giveWay() : undefined
    }

    try {
      const position = await store.write(this.#identity, from, batch, { time: clock.epoch(), told })
      // The lag now counts from the start of this batch: all earlier changes are written.
      this.#behindSince = begun
      this.#arrived(position)
      this.#works(position)

      const { version } = position
      if (position === batch.to)
        events.written({ fromVersion: from.version, version, rows, ms: clock.monotonic() - begun })
      return position
    } finally {
      batch.release()
    }
  }

  #arrived(position: Position): void {
    this.#refuseRegress(position)
    this.#mirrored = position.recoveryEpoch === this.#identity.recoveryEpoch ? position.version : 0
    if (this.#isCurrent(position)) this.#behindSince = null
    else this.#behindSince ??= this.#parts.clock.monotonic()
  }

  /** Notes that mirroring works: everything was written, or there was nothing to write. An answer to a query alone does not end an outage. */
  #works({ version }: Position): void {
    this.#failures = 0
    if (this.#trouble === null) return
    this.#trouble = null
    this.#parts.events.recovered({ address: this.#address.shown, version })
  }

  #isCurrent({ version, recoveryEpoch }: Position): boolean {
    return version === this.#parts.source.image.version && recoveryEpoch === this.#identity.recoveryEpoch
  }

  /** Refuses a version that this cluster has not reached: the disks of the cluster were put back to an earlier state. */
  #refuseRegress({ version, recoveryEpoch }: Position): void {
    const { image } = this.#parts.source
    if (recoveryEpoch !== this.#identity.recoveryEpoch || version <= image.version) return
    throw new MirrorRefusal(
      `it is at version ${version}, and the cluster at ${image.version}: the cluster was put back to an earlier state. Empty the ` +
        'table mirror_state to have the mirror written again.',
    )
  }

  /** Waits until the image has changed, or until old rows are to be deleted. */
  async #changed(position: Position): Promise<void> {
    while (!this.#stopped && this.#isCurrent(position) && !this.#pruning.isDue) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#awaken = resolve
      const due = this.#pruning.whenDue(resolve)
      await promise
      this.#awaken = null
      due?.cancel()
    }
  }

  #failed(error: unknown): void {
    const { events } = this.#parts
    const reason = messageOf(error)
    const refused = error instanceof MirrorRefusal
    const event = { address: this.#address.shown, reason }
    this.#failures = refused ? Number.POSITIVE_INFINITY : Math.min(this.#failures, 20) + 1
    const told = this.#trouble !== null && (!refused || this.#trouble === reason)
    this.#trouble = refused ? reason : (this.#trouble ?? reason)
    if (told) return
    if (!refused) events.failed(event)
    else if (error.deposed) events.deposed(event)
    else events.refused(event)
  }

  #retryMs(): number {
    return Number.isFinite(this.#failures)
      ? backoffMs({ first: RETRY_MS_MIN, max: RETRY_MS_MAX }, this.#failures)
      : REFUSED_RETRY_MS
  }

  /** Waits for `ms`, or until this is stopped. */
  async #pause(ms: number): Promise<void> {
    if (this.#stopped) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#resume = resolve
    const timer = this.#parts.clock.timer(ms, resolve)
    await promise
    this.#resume = null
    timer.cancel()
  }

  async #giveWay(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#parts.clock.afterPending(resolve)
    await promise
  }
}
