/** Records of a log from `offset` up to `end`. */
type Span = {
  readonly log: number
  readonly offset: number
  readonly end: number
  readonly leaderEpoch: number
}

export type BatchEntry = Span & { readonly kind: 'batch'; readonly batch: Buffer }

/** Batches that have gone past the journal. `placed` says where they lie (placed-batches.ts). */
export type PlacedEntry = Span & { readonly kind: 'placed'; readonly placed: Buffer }

/** The log ends at `endOffset` now. It has a new number, so that entries about `previousLog` say nothing of later records. */
export type TruncateEntry = {
  readonly kind: 'truncate'
  readonly log: number
  readonly previousLog: number
  readonly endOffset: number
}

/** The records before `startOffset` are deleted. */
export type StartEntry = { readonly kind: 'start'; readonly log: number; readonly startOffset: number }

/** The records before `offset` are only in the bucket. */
export type EvictEntry = { readonly kind: 'evict'; readonly log: number; readonly offset: number }

/** An empty log goes on at `offset`. `state`: {@link encodeTieredEnd}. */
export type ResumeEntry = {
  readonly kind: 'resume'
  readonly log: number
  readonly offset: number
  readonly state: Buffer
}

export type DeleteEntry = { readonly kind: 'delete'; readonly log: number }

/** One event of a partition log. `log` is the number of the log, which is never used again. */
export type JournalEntry =
  | BatchEntry
  | PlacedEntry
  | TruncateEntry
  | StartEntry
  | EvictEntry
  | ResumeEntry
  | DeleteEntry
  | { readonly kind: 'create'; readonly log: number; readonly topicId: string; readonly partition: number }
  | { readonly kind: 'epoch'; readonly log: number; readonly offset: number; readonly leaderEpoch: number }

/** An entry as a frame stores it: all kinds share the same columns. */
export type EntryRow = {
  readonly kind: JournalEntry['kind']
  readonly log: number
  readonly offset: number
  readonly epoch: number
  /** The offset after the last record; null: the entry has no records. */
  readonly end: number | null
  readonly payload: Buffer
}

const NOTHING = Buffer.alloc(0)

/** Returns the bytes that follow the tables of a frame for this entry. */
export function payloadOf(entry: JournalEntry): Buffer {
  if (entry.kind === 'batch') return entry.batch
  if (entry.kind === 'placed') return entry.placed
  if (entry.kind === 'resume') return entry.state
  return entry.kind === 'create' ? Buffer.from(entry.topicId) : NOTHING
}

export function rowOf(entry: JournalEntry): EntryRow {
  const { kind, log } = entry
  const payload = payloadOf(entry)
  switch (kind) {
    case 'batch':
    case 'placed':
      return { kind, log, offset: entry.offset, epoch: entry.leaderEpoch, end: entry.end, payload }
    case 'epoch':
      return { kind, log, offset: entry.offset, epoch: entry.leaderEpoch, end: null, payload }
    case 'truncate':
      return { kind, log, offset: entry.endOffset, epoch: entry.previousLog, end: null, payload }
    case 'start':
      return { kind, log, offset: entry.startOffset, epoch: 0, end: null, payload }
    case 'evict':
    case 'resume':
      return { kind, log, offset: entry.offset, epoch: 0, end: null, payload }
    case 'create':
      return { kind, log, offset: 0, epoch: entry.partition, end: null, payload }
    case 'delete':
      return { kind, log, offset: 0, epoch: 0, end: null, payload }
  }
}

export function entryOf(row: EntryRow): JournalEntry {
  const { kind, log, offset, epoch, payload } = row
  switch (kind) {
    case 'batch':
      return { kind, log, offset, end: logEndAfter(row), leaderEpoch: epoch, batch: payload }
    case 'placed':
      return { kind, log, offset, end: logEndAfter(row), leaderEpoch: epoch, placed: payload }
    case 'epoch':
      return { kind, log, offset, leaderEpoch: epoch }
    case 'truncate':
      return { kind, log, previousLog: epoch, endOffset: offset }
    case 'start':
      return { kind, log, startOffset: offset }
    case 'evict':
      return { kind, log, offset }
    case 'resume':
      return { kind, log, offset, state: payload }
    case 'create':
      return { kind, log, topicId: payload.toString(), partition: epoch }
    case 'delete':
      return { kind, log }
  }
}

/** Returns an offset that the end of the log has reached with this entry. */
export function logEndAfter({ offset, end }: EntryRow): number {
  return end ?? offset
}
