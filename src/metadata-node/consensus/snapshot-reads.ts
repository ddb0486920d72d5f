import type { Input } from '../raft/input.ts'
import type { SnapshotRead } from '../raft/output.ts'
import { type SnapshotId, sameSnapshot } from '../raft/snapshot.ts'
import { DamagedLog } from '../raft-log/raft-log.ts'
import type { SnapshotStore } from '../raft-log/snapshot-store.ts'

type Parts = {
  readonly store: SnapshotStore
  readonly step: (input: Input) => void
  readonly fail: (error: unknown) => void
  /** Awaited between two pieces; rejects when the node stops. */
  readonly pause: () => Promise<void>
  /** A snapshot on this disk turned out to be damaged: a new one is needed. */
  readonly damaged: (reason: string) => void
}

/**
 * Reads a leader's snapshots for its followers. If a follower discarded a file, the file here may be damaged: all of it is
 * checked before it is sent again. A damaged file is not sent any more; its followers wait for the next one.
 */
export class SnapshotReads {
  readonly #parts: Parts
  /** Damaged snapshots that no new one has replaced yet. */
  #damaged: readonly SnapshotId[] = []
  #waiting: readonly SnapshotRead[] = []
  #checking: Promise<void> = Promise.resolve()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  read(request: SnapshotRead): void {
    if (request.suspect) this.#checking = this.#checking.then(() => this.#check(request))
    else this.#answer(request)
  }

  async #check(request: SnapshotRead): Promise<void> {
    const { store, pause, fail } = this.#parts
    const stored = store.list.find(({ name }) => sameSnapshot(name, request.snapshot))
    try {
      if (stored !== undefined) for (const _ of store.pieces(stored)) await pause()
      this.#answer(request)
    } catch (error) {
      if (error instanceof DamagedLog) this.#spoil(request, error)
      else fail(error)
    }
  }

  #answer(request: SnapshotRead): void {
    const { snapshot, offset, bytesMax } = request
    if (this.#isDamaged(snapshot)) return this.#await(request)
    try {
      const data = this.#parts.store.read(snapshot, offset, bytesMax)
      this.#parts.step({ type: 'snapshotRead', request, data })
    } catch (error) {
      if (!(error instanceof DamagedLog)) throw error
      this.#spoil(request, error)
    }
  }

  #spoil(request: SnapshotRead, error: DamagedLog): void {
    const { snapshot } = request
    this.#await(request)
    if (this.#isDamaged(snapshot)) return
    this.#damaged = [...this.#damaged, snapshot]
    this.#parts.store.spoil(snapshot, error.message)
    this.#parts.damaged(`${error.message}. A new one is made in its place; the disk may be failing`)
  }

  #isDamaged(snapshot: SnapshotId): boolean {
    return this.#damaged.some(id => sameSnapshot(id, snapshot))
  }

  #await(request: SnapshotRead): void {
    this.#waiting = [...this.#waiting, request]
  }

  /** Called when a new snapshot was made: followers that wait begin again with it. */
  renewed(): void {
    const waiting = this.#waiting
    this.#waiting = []
    // Forgets the damaged files: the new one is sound, and has the id of the damaged one if it was made from the same state.
    this.#damaged = []
    for (const request of waiting) this.#parts.step({ type: 'snapshotRead', request, data: null })
  }

  /** Resolves when nothing is read any more. */
  closed(): Promise<void> {
    return this.#checking
  }
}
