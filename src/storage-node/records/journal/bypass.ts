import { Semaphore } from 'dmq-wire/base/semaphore'
import { pool } from '../../../shared/base/memory-pool.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import { BATCH_HEADER_BYTES, isControl } from '../../../shared/protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../partition-log.ts'
import { isPassing } from '../patience.ts'
import type { BatchEntry, JournalEntry } from './journal-entry.ts'
import { encodePlaced } from './placed-batches.ts'

/** Bytes that are placed at a time, about. */
const RUN_BYTES_MAX = 16 * 1024 * 1024
/** A frame has 32 bits for the offsets of an entry. */
const RUN_OFFSETS_MAX = 2 ** 31
/** A batch is not held back if so many of its size would not make a run: the journal gets the header of each anyway. */
const RUN_BATCHES_MAX = 64
/** Logs that are placed at a time. Each takes a thread of Node's pool, which the journal needs too. */
const PLACINGS_MAX = 8
/** A log waits for its next run no longer than this, and no longer than it has been going past the journal. */
const LINGER_MS_MAX = 10

export type BypassParts = {
  /** A log that brings so many bytes to one group commit goes past the journal. */
  readonly runBytesMin: number
  readonly clock: Pick<Clock, 'monotonic' | 'timer'>
  readonly journal: (entry: JournalEntry) => void
  /** Asks the journal for a group commit, before which it calls {@link Bypass.release}. */
  readonly askForRound: () => void
  /** Called with the bytes that have left the memory of a log. */
  readonly flushed: (bytes: number) => void
  readonly failed: (error: unknown) => void
}

/** The entries of a log that is placing batches. */
type Queue = { readonly entries: JournalEntry[]; run: number; linger: Linger | null }
type Linger = { missingBytes: number; readonly end: () => void }

/**
 * Passes the entries of logs on to the journal, except the batches of a log that brings much to one group
 * commit. These are synced in their segment, and then the journal is told where they lie. So they are written
 * once and not twice, for the price of a second sync. Later entries of the same log wait meanwhile: the
 * journal must have them in their order.
 *
 * What a steady load brings to one group commit swings widely, and is less on a faster disk. So after a run a
 * log *lingers*: it waits a moment for the next one to fill. Shorter runs would do too, but their syncs cost
 * more than writing twice.
 */
export class Bypass {
  readonly #parts: BypassParts
  /** Logs that are placing batches, with their entries that wait. */
  readonly #queues = new Map<PartitionLog, Queue>()
  /**
   * Entries that wait for the next group commit, by their logs. Only then is it known how much each log
   * brings.
   */
  #held = new Map<PartitionLog, JournalEntry[]>()
  readonly #placings = new Semaphore(PLACINGS_MAX)
  readonly #working = new Set<Promise<void>>()
  #runs = 0
  #isEnding = false

  constructor(parts: BypassParts) {
    this.#parts = parts
  }

  /** A number of the oldest write that is under way; null: none is. */
  get writing(): number | null {
    return this.#queues.size === 0 ? null : Math.min(...this.#queues.values().map(({ run }) => run))
  }

  add(log: PartitionLog, entry: JournalEntry): void {
    const queue = this.#queues.get(log)
    if (queue?.linger) this.#countTowardsRun(queue.linger, entry)
    const waiting = queue?.entries ?? this.#held.get(log)
    if (waiting !== undefined) return void waiting.push(entry)
    const { runBytesMin, journal, askForRound } = this.#parts
    const bytes = this.#bytesWorthHolding(entry)
    if (bytes === 0 || log.limits.isUrgent) return journal(entry)
    if (bytes >= runBytesMin) return this.#beginPlacing(log, [entry])
    this.#held.set(log, [entry])
    askForRound()
  }

  /** 0: the entry is not to wait for others. */
  #bytesWorthHolding(entry: JournalEntry): number {
    const bytes = canBePlaced(entry) ? entry.batch.length : 0
    return bytes * RUN_BATCHES_MAX < this.#parts.runBytesMin ? 0 : bytes
  }

  /** Sends the entries that were held back on their way, through the journal or past it. */
  release(): void {
    if (this.#held.size === 0) return
    for (const [log, entries] of this.#held) if (this.#passOn(entries)) this.#beginPlacing(log, entries)
    // A map that is cleared keeps its entries until a full collection.
    this.#held = new Map()
  }

  #beginPlacing(log: PartitionLog, entries: JournalEntry[]): void {
    this.#queues.set(log, { entries, run: 0, linger: null })
    // After a failure the queue stays, so nothing more of the log becomes durable.
    const working: Promise<void> = this.#drain(log)
      .catch(this.#parts.failed)
      .finally(() => this.#working.delete(working))
    this.#working.add(working)
  }

  /** Resolves when all entries have reached the journal, or never will. No log lingers from now on. */
  async end(): Promise<void> {
    this.#isEnding = true
    for (const { linger } of this.#queues.values()) linger?.end()
    this.release()
    while (this.#working.size > 0) await Promise.all(this.#working)
  }

  /** Hands entries to the journal, up to the first run that is long enough to go past it. Returns whether there is one. */
  #passOn(entries: JournalEntry[]): boolean {
    let passed = 0
    let bytes = 0
    for (let i = 0; i < entries.length && bytes < this.#parts.runBytesMin; i++) {
      const entry = entries[i]!
      if (canBePlaced(entry)) bytes += entry.batch.length
      else [passed, bytes] = [i + 1, 0]
    }
    const hasRun = bytes >= this.#parts.runBytesMin
    for (const entry of entries.splice(0, hasRun ? passed : entries.length)) this.#parts.journal(entry)
    return hasRun
  }

  async #drain(log: PartitionLog): Promise<void> {
    const queue = this.#queues.get(log)!
    const { clock } = this.#parts
    const began = clock.monotonic()
    do {
      queue.run = ++this.#runs
      // The run grows while it waits for its turn.
      await this.#placings.run(() => this.#place(log, takeRun(queue.entries)))
      await this.#linger(queue, Math.min(LINGER_MS_MAX, clock.monotonic() - began))
    } while (this.#passOn(queue.entries))
    this.#queues.delete(log)
  }

  /** Resolves when the queue has a run, or an entry that is not to wait, or the time is over. */
  async #linger(queue: Queue, ms: number): Promise<void> {
    if (this.#isEnding || ms < 1) return
    const { promise, resolve: end } = Promise.withResolvers<void>()
    const timer = this.#parts.clock.timer(ms, end)
    queue.linger = { missingBytes: this.#parts.runBytesMin, end }
    for (const entry of queue.entries) this.#countTowardsRun(queue.linger, entry)
    await promise
    timer.cancel()
    queue.linger = null
  }

  #countTowardsRun(linger: Linger, entry: JournalEntry): void {
    const bytes = this.#bytesWorthHolding(entry)
    linger.missingBytes -= bytes
    if (bytes === 0 || linger.missingBytes <= 0) linger.end()
  }

  async #place(log: PartitionLog, run: readonly BatchEntry[]): Promise<void> {
    const { flushed, journal } = this.#parts
    const { log: number, offset, leaderEpoch } = run[0]!
    const { end } = run.at(-1)!
    const segments = await log.flusher
      .place(end, flushed)
      .catch(error => (isPassing(error) ? null : Promise.reject(error)))
    // The journal has its space already. Waiting here would hold up the deletions that make space.
    if (segments === null) return run.forEach(journal)
    const placed = encodePlaced({
      segments,
      headers: run.map(entry => entry.batch.subarray(0, BATCH_HEADER_BYTES)),
    })
    for (const entry of run) pool.release(entry.batch)
    journal({ kind: 'placed', log: number, offset, end, leaderEpoch, placed })
  }
}

/** A marker cannot go past the journal: its header does not tell its outcome. */
function canBePlaced(entry: JournalEntry): entry is BatchEntry {
  return entry.kind === 'batch' && !isControl(entry.batch)
}

/** Removes and returns the batches at the front that can be placed together. */
function takeRun(entries: JournalEntry[]): BatchEntry[] {
  const run: BatchEntry[] = []
  let bytes = 0
  for (const entry of entries) {
    if (!canBePlaced(entry) || bytes >= RUN_BYTES_MAX) break
    if (run.length > 0 && entry.end - run[0]!.offset > RUN_OFFSETS_MAX) break
    run.push(entry)
    bytes += entry.batch.length
  }
  entries.splice(0, run.length)
  return run
}
