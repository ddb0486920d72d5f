import type { HardState } from '../../../../src/metadata-node/raft/entry.ts'
import {
  batchOf,
  type DiskNode,
  entriesAfter,
  foreignSnapshot,
  founding,
  HARD,
  type Model,
  NOTHING,
  takeSnapshot,
} from './disk-history.ts'

/** One change of the disk. A crash in the middle leaves the model before it or `after`. When the change is done, only `after` is possible. */
export type Step = {
  readonly name: string
  readonly run: (node: Pick<DiskNode, 'log' | 'store'>) => Promise<unknown>
  readonly after: Model
}

/**
 * The changes of the disk in a node's life, in the order in which the core and the driver make them: writes, snapshots
 * of its own with the deletions that follow, and snapshots from a leader.
 */
export class Script {
  readonly steps: Step[] = []
  model: Model = NOTHING
  /** Indexes of the snapshots that the core knows: at most two. */
  #snapshots: number[] = []
  /** Commit index. It reaches the disk with the next write, as in the core. */
  #commit = 0

  constructor() {
    this.#write('found', [founding()], HARD)
    this.#commit = 1
  }

  get #hard(): HardState {
    return { ...this.model.hard!, commit: this.#commit }
  }

  get last(): number {
    return this.model.entries.length
  }

  get commitIndex(): number {
    return this.#commit
  }

  #step(name: string, run: Step['run'], after = this.model): void {
    this.steps.push({ name, run, after })
    this.model = after
  }

  #write(name: string, entries: Model['entries'], hard: HardState, truncateFrom: number | null = null): void {
    const kept = truncateFrom === null ? this.model.entries : this.model.entries.slice(0, truncateFrom - 1)
    const batch = batchOf(entries, hard, { truncateFrom })
    this.#step(name, ({ log }) => log.append(batch), { entries: [...kept, ...entries], hard })
  }

  append(count: number, bytes: number): void {
    this.#write(`append ${count}`, entriesAfter(this.model, this.#hard.term, count, bytes), this.#hard)
  }

  vote(): void {
    this.#write('vote', [], { ...this.#hard, term: this.#hard.term + 1, votedFor: 2 })
  }

  /** Commits everything in the log. */
  commit(): void {
    this.#commit = this.last
  }

  /** Replaces all entries that are not committed by those of another leader. */
  replace(count: number, bytes: number): void {
    const { hard, entries } = this.#leaders(this.#commit)
    const truncateFrom = this.last > this.#commit ? this.#commit + 1 : null
    const added = entriesAfter({ entries, hard }, hard.term, count, bytes)
    this.#write(`replace from ${this.#commit + 1}`, added, hard, truncateFrom)
  }

  /** Takes a snapshot of all that is committed, and deletes everything that it makes unnecessary. */
  take(): void {
    const index = this.#commit
    if (index <= (this.#snapshots.at(-1) ?? 0)) return
    const { entries } = this.model
    this.#step(`take ${index}`, ({ store }) => takeSnapshot(store, entries, index))
    this.#snapshots = [...this.#snapshots, index].slice(-2)
    this.#compact()
  }

  #compact(): void {
    const kept = [...this.#snapshots]
    this.#step('prune', async ({ store }) => store.keepOnly(({ index }) => kept.includes(index)))
    if (kept.length < 2) return
    const dropBefore = kept[0]! + 1
    this.#step(`drop before ${dropBefore}`, ({ log }) => log.dropBefore(dropBefore))
  }

  /** Receives only the first half of a leader's snapshot. */
  receiveHalf(ahead: number): void {
    const { entries } = this.#leaders(this.last + ahead)
    this.#receive(entries, entries.length, 1)
  }

  /** Installs a leader's snapshot of an entry that this log lacks, or has with another term. The log starts again after it. */
  install(index: number, behind = 0, bytes = 64): void {
    if (index <= this.#commit) return

    const { entries, hard } = this.#leaders(index)
    this.#write('follow', [], hard)
    this.#receive(entries, index, 2)
    this.#accept(entries, index, { entries, hard })
    this.#commit = index
    this.#snapshots = [index]

    const next = entriesAfter(this.model, hard.term, behind, bytes)
    const reset = batchOf(next, this.#hard, { resetTo: index })
    const after = { entries: [...entries, ...next], hard: this.#hard }

    // The driver prunes while the reset is being written.
    const run: Step['run'] = async ({ log, store }) => {
      const done = log.append(reset)
      store.keepOnly(name => name.index === index)
      await done
    }
    this.#step(`reset to ${index}, append ${behind}`, run, after)
  }

  /** Installs a leader's snapshot of an entry that is in the log: the entries after it stay. */
  installWithin(index: number): void {
    if (index <= this.#commit || index > this.last) return
    this.#receive(this.model.entries, index, 2)
    this.#accept(this.model.entries, index, this.model)
    this.#commit = index
    this.#snapshots = [...this.#snapshots, index].slice(-2)
    this.#compact()
  }

  /** Returns the log of a new leader, up to `last`. It shares only the committed entries with this one. */
  #leaders(last: number): { entries: Model['entries']; hard: HardState } {
    const hard = { ...this.#hard, term: this.#hard.term + 1, votedFor: null }
    const shared = { entries: this.model.entries.slice(0, this.#commit), hard }
    return {
      entries: [...shared.entries, ...entriesAfter(shared, hard.term, last - this.#commit, 120)],
      hard,
    }
  }

  #receive(entries: Model['entries'], index: number, halves: number): void {
    const made = foreignSnapshot(entries, index)
    for (let half = 1; half <= halves; half++) {
      this.#step(`receive part ${half}`, async ({ store }) => {
        const { name, bytes } = await made
        const from = await store.receive(name, 0, Buffer.alloc(0))
        const to = Math.ceil((bytes.length * half) / 2)
        if (from < to) await store.receive(name, from, bytes.subarray(from, to))
      })
    }
  }

  #accept(entries: Model['entries'], index: number, after: Model): void {
    const made = foreignSnapshot(entries, index)
    const accept: Step['run'] = async ({ store }) => {
      const { name, bytes } = await made
      if (store.list.some(stored => stored.name.checksum === name.checksum)) return
      const from = await store.receive(name, 0, Buffer.alloc(0))
      if (from < bytes.length) await store.receive(name, from, bytes.subarray(from))
      for (const _ of store.received(name));
      await store.accept(name)
    }

    this.#step(`accept ${index}`, accept, after)
  }
}
