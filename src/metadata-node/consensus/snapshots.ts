import { messageOf } from 'dmq-wire/base/errors'
import { assert } from '../../shared/base/assert.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { isShortage } from '../../shared/io/descriptors.ts'
import type { EntryId } from '../raft/entry.ts'
import type { Input } from '../raft/input.ts'
import type { Output, SnapshotPart, SnapshotRead } from '../raft/output.ts'
import { type Snapshot, type SnapshotId, sameSnapshot } from '../raft/snapshot.ts'
import type { Configuration } from '../raft/voters.ts'
import type { SnapshotStore } from '../raft-log/snapshot-store.ts'
import { encodeSnapshotHead, snapshotOf } from './snapshot-head.ts'
import { SnapshotReads } from './snapshot-reads.ts'
import type { Restoration, StateMachine } from './state-machine.ts'

export type SnapshotOptions = {
  /**
   * A snapshot is due after this many bytes of applied entries, or after a quarter of the size of the last snapshot if that is
   * more. So a large state is not written again for every few entries, and a restart has few entries to replay.
   */
  readonly snapshotBytesMin: number
}

export type SnapshotEvents = {
  snapshotTaken(id: SnapshotId, ms: number): void
  snapshotInstalled(id: SnapshotId, from: number): void
  /** A snapshot could not be taken, taken over or sent; it will be tried again. */
  snapshotFailed(reason: string): void
}

type Parts = {
  readonly store: SnapshotStore
  readonly clock: Clock
  readonly stateMachine: StateMachine
  readonly events: SnapshotEvents
  readonly step: (input: Input) => void
  readonly fail: (error: unknown) => void
  /** Asks for a snapshot of the present state, before one is due. */
  readonly renew: () => void
}

type Checked = { readonly snapshot: Snapshot; readonly restoration: Restoration }

/**
 * Snapshots of this node's state, and those that a leader sends. Nothing here holds up the loop: the state is written and
 * read piece by piece, and between two pieces everything else goes on.
 */
export class Snapshots {
  readonly #parts: Parts
  readonly #bytesMin: number
  #bytesSince = 0
  #lastBytes: number
  readonly #reads: SnapshotReads
  #taking = false
  #writing: Promise<void> = Promise.resolve()
  readonly counts = { taken: 0, installed: 0, failed: 0 }
  /** Time that the last snapshot took to write; null: none was written yet. */
  lastMs: number | null = null
  /** Time at which the state was last written or taken over; before that, the start of this process. */
  #since: number
  /** Parts are stored one after the other. */
  #storing: Promise<void> = Promise.resolve()
  #ready: { readonly id: SnapshotId; readonly from: number; readonly restoration: Restoration } | null = null
  #stopped = false

  constructor({ snapshotBytesMin }: SnapshotOptions, parts: Parts) {
    this.#parts = parts
    this.#bytesMin = snapshotBytesMin
    this.#since = parts.clock.monotonic()
    this.#lastBytes = parts.store.list.at(-1)?.name.bytes ?? 0

    const { store, step } = parts
    this.#reads = new SnapshotReads({
      store,
      step,
      fail: error => this.#failed(error),
      pause: () => this.#pause(),
      damaged: reason => this.#replace(reason),
    })
  }

  /** Size of the newest snapshot; 0: there is none. */
  get lastBytes(): number {
    return this.#lastBytes
  }

  /** Bytes of entries that were applied since the newest snapshot. */
  get bytesSince(): number {
    return this.#bytesSince
  }

  get ageMs(): number {
    return this.#parts.clock.monotonic() - this.#since
  }

  /** Counts the bytes of applied entries. Returns whether it is time for a snapshot. */
  applied(bytes: number): boolean {
    this.#bytesSince += bytes
    return !this.#taking && this.#bytesSince >= Math.max(this.#bytesMin, this.#lastBytes / 4)
  }

  /** Begins a snapshot of the state as it is now, after the entry `id`. */
  take(id: EntryId, configuration: Configuration): void {
    this.#taking = true
    this.#bytesSince = 0
    this.#writing = this.#write(id, configuration).catch(error => this.#failed(error))
  }

  #failed(error: unknown): void {
    if (outOfSpace(error) || isShortage(error)) this.#unusable(messageOf(error))
    else if (!this.#stopped) this.#parts.fail(error)
  }

  async #write(id: EntryId, configuration: Configuration): Promise<void> {
    const { store, clock, stateMachine, events, step } = this.#parts
    const began = clock.monotonic()
    const head = encodeSnapshotHead(id, configuration)

    try {
      const stored = await store.write(id, head, stateMachine.capture(), () => this.#pause())
      this.#lastBytes = stored.name.bytes
      this.lastMs = clock.monotonic() - began
      this.#since = clock.monotonic()
      this.counts.taken += 1

      events.snapshotTaken(stored.name, this.lastMs)
      step({ type: 'snapshotTaken', snapshot: snapshotOf(stored) })
      this.#reads.renewed()
    } finally {
      this.#taking = false
    }
  }

  #unusable(reason: string): void {
    this.counts.failed += 1
    this.#parts.events.snapshotFailed(reason)
  }

  /** Lets all other work that is ready go first. */
  #pause(): Promise<void> {
    if (this.#stopped) return Promise.reject(new Error('the node is stopping'))
    return new Promise(resolve => this.#parts.clock.afterPending(resolve))
  }

  /** Reads a part of a snapshot for a follower. */
  read(request: SnapshotRead): void {
    this.#reads.read(request)
  }

  #replace(reason: string): void {
    this.#unusable(reason)
    if (!this.#taking) this.#parts.renew()
  }

  /** Stores a part of a leader's snapshot; after the last part, reads the state in it. */
  store(part: SnapshotPart): void {
    this.#storing = this.#storing.then(() => this.#store(part)).catch(error => this.#failed(error))
  }

  async #store(part: SnapshotPart): Promise<void> {
    if (this.#stopped) return
    const { store, step } = this.#parts
    const { snapshot, offset, data } = part.message
    const have = await store.receive(snapshot, offset, data)
    step({ type: 'snapshotStored', part, offset: have })
    if (have === snapshot.bytes) await this.#takeOver(part)
  }

  async #takeOver(part: SnapshotPart): Promise<void> {
    const { store, step } = this.#parts
    const id = part.message.snapshot
    let checked: Checked
    try {
      checked = await this.#check(id)
    } catch (error) {
      if (this.#stopped) return
      // The file was damaged on the way, or a crash of this node lost half of it: it is fetched again.
      this.#unusable(`the snapshot of node ${part.from} is not usable: ${messageOf(error)}`)
      store.discard(id)
      return step({ type: 'snapshotStored', part, offset: 0 })
    }

    await store.accept(id)
    this.#ready = { id, from: part.from, restoration: checked.restoration }
    step({ type: 'snapshotReceived', part, snapshot: checked.snapshot })
  }

  /** Finds everything that may be wrong with a peer's snapshot, before it becomes this node's own. */
  async #check(id: SnapshotId): Promise<Checked> {
    const { store, stateMachine } = this.#parts
    const snapshot = snapshotOf({ name: id, head: store.receivedHead(id) })
    const restoration = stateMachine.restore()
    for (const piece of store.received(id)) {
      restoration.take(piece)
      await this.#pause()
    }
    restoration.end()
    return { snapshot, restoration }
  }

  /** Carries out the core's decision on the last received snapshot: installs it, or forgets it if `install` is null. */
  settle(install: Snapshot | null): void {
    const ready = this.#ready
    this.#ready = null
    if (install === null) return
    assert(ready !== null && sameSnapshot(ready.id, install.id), 'what is taken over has been read')
    ready.restoration.install()
    this.#lastBytes = install.id.bytes
    this.#bytesSince = 0
    this.#since = this.#parts.clock.monotonic()
    this.counts.installed += 1
    this.#parts.events.snapshotInstalled(install.id, ready.from)
  }

  /** Removes snapshots that neither the core nor a follower needs any more. */
  prune({ pinned }: Output, kept: readonly SnapshotId[]): void {
    const wanted = [...kept, ...pinned]
    this.#parts.store.keepOnly(name => wanted.some(id => sameSnapshot(id, name)))
  }

  stop(): void {
    this.#stopped = true
  }

  /** Called after a stop. Resolves when nothing is read or written any more. */
  async close(): Promise<void> {
    await Promise.all([this.#writing, this.#storing, this.#reads.closed()])
    this.#parts.store.close()
  }
}

function outOfSpace(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOSPC'
}
