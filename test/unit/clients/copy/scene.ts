import { Copy } from '../../../../src/clients/copy/copy.ts'
import type { Config, Read, Source, SourceGroup, Target, Wanted } from '../../../../src/clients/copy/ends.ts'
import { DirectoryStore } from '../../../../src/clients/copy/folder/directory-store.ts'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { type FolderOptions, FolderTarget } from '../../../../src/clients/copy/folder/folder-target.ts'
import type { CopyOptions } from '../../../../src/clients/copy/options.ts'
import { type Mode, runCopy } from '../../../../src/clients/copy/run.ts'
import type { Clock } from '../../../../src/shared/io/clock.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { markerBatch } from '../../../../src/shared/protocol/kafka/end-marker.ts'
import {
  baseOffsetOf,
  lastOffsetOf,
  stamp,
  TRANSACTIONAL,
} from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, type KeyAndValue, recordsIn } from '../../../../src/shared/protocol/kafka/records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import type { MemoryDisk } from '../../../harness/disks/memory-disk.ts'

export const FOLDER = '/backup'

export function storeOn(disk: MemoryDisk): DirectoryStore {
  return new DirectoryStore(asyncDisk(disk), FOLDER, { epoch: () => 0 })
}

export function groupAt(offset: number, groupId = 'g'): SourceGroup {
  return { groupId, hasMembers: false, offsets: [{ topic: 't', partition: 0, offset, metadata: '' }] }
}

/** The topic `t` with one partition, of which each read gives one batch. */
export class OneTopic implements Source {
  isCluster = true
  batches: Buffer[] = []
  aborted: { producerId: number; firstOffset: number }[] = []
  config: Config = {}
  offsets: SourceGroup[] = []
  origin = 'cluster/one'
  start = 0
  end = 0
  /** Set while a transaction is open. */
  stable: number | null = null
  /** So many more looks find it without a leader. */
  looksAway = 0

  add(values: readonly string[], { timestamp = 1, producerId = -1 } = {}): this {
    const inTransaction =
      producerId < 0
        ? {}
        : { producer: { producerId, producerEpoch: 0 }, baseSequence: 0, attributes: TRANSACTIONAL }
    return this.#push(
      batchWith(
        values.map(value => ({ key: null, value: Buffer.from(value) })),
        { timestamp, ...inTransaction },
      ),
    )
  }

  addRecords(records: readonly KeyAndValue[], timestamp = 1): this {
    return this.#push(batchWith(records, { timestamp }))
  }

  mark(producerId: number, isCommitted: boolean): this {
    return this.#push(markerBatch({ producerId, producerEpoch: 0, isCommitted, coordinatorEpoch: 0 }, 1))
  }

  #push(batch: Buffer): this {
    stamp(batch, this.end, 50)
    this.batches.push(batch)
    this.end = lastOffsetOf(batch) + 1
    return this
  }

  /** Called before each read, with the offset that is wanted. */
  onRead = (_offset: number): void => {}

  async topics(): ReturnType<Source['topics']> {
    const partitions = [
      this.looksAway-- > 0
        ? { start: 0, end: 0, written: 0, lane: -1, away: 'no leader' }
        : { start: this.start, end: this.stable ?? this.end, written: this.end, lane: 0 },
    ]
    return { topics: [{ name: 't', origin: this.origin, replicationFactor: 1, partitions }], refused: [] }
  }

  async read(wanted: readonly Wanted[]): Promise<Read[]> {
    this.onRead(wanted[0]!.offset)
    return wanted.map(({ offset }) => ({
      kind: 'batches',
      batches: this.batches
        .filter(batch => lastOffsetOf(batch) >= offset && baseOffsetOf(batch) < (this.stable ?? this.end))
        .slice(0, 1)
        .map(batch => Buffer.from(batch)),
      aborted: this.aborted.filter(({ firstOffset }) => firstOffset <= offset),
    }))
  }

  facts = async () => ({ config: this.config, oldest: null, bytes: 0 })
  groups = async () => this.offsets
  settings = async () => []
  close(): void {}
}

/** A clock whose timers fire at once, and move it on. `onTimer` is called with the time before each. */
export function hastyClock(epoch = (): number => 0, onTimer = (_now: number): void => {}): Clock {
  let now = 0
  return {
    monotonic: () => now,
    epoch,
    afterPending: nodeClock.afterPending,
    timer(delayMs, callback) {
      const due = now + delayMs
      const immediate = setImmediate(() => {
        now = Math.max(now, due)
        onTimer(now)
        callback()
      })
      return { cancel: () => clearImmediate(immediate) }
    },
  }
}

export type Scene = Partial<CopyOptions & FolderOptions> & { readonly mode?: Mode }

export function newCopy(source: Source, target: Target, { mode, now, ...options }: Scene = {}): Copy {
  return new Copy(source, target, {
    topics: [],
    groups: [],
    renamed: new Map(),
    config: {},
    timeoutMs: 60_000,
    isFollowing: mode?.kind === 'follow',
    clock: hastyClock(now),
    tell: () => {},
    ...options,
  })
}

/** Runs a copy as the command does. */
export async function copied(source: Source, target: Target, scene: Scene = {}) {
  const notes: string[] = []
  const copy = newCopy(source, target, { tell: note => notes.push(note), ...scene })
  return { copy, notes, faults: await runCopy(copy, scene.mode ?? { kind: 'once' }) }
}

export function folderOn(disk: MemoryDisk, options: Partial<FolderOptions> = {}): Promise<FolderTarget> {
  return FolderTarget.open(storeOn(disk), { now: () => 0, tell: () => {}, fileBytes: 200, ...options })
}

export async function backUp(source: Source, disk: MemoryDisk, scene: Scene = {}) {
  const notes: string[] = []
  const told = { tell: (note: string) => void notes.push(note), ...scene }
  return { ...(await copied(source, await folderOn(disk, told), told)), notes }
}

export async function verified(disk: MemoryDisk) {
  const notes: string[] = []
  const verdict = await (await FolderSource.open(storeOn(disk))).verify(note => notes.push(note))
  return { ...verdict, notes }
}

/** Returns what a backup has of `t`: its records as `offset:value`. */
export async function saved(disk: MemoryDisk) {
  const source = await FolderSource.open(storeOn(disk))
  const [topic] = (await source.topics(name => name === 't', [])).topics
  const { start, end } = topic?.partitions[0] ?? { start: 0, end: 0 }
  const batches: Buffer[] = []
  for (let offset = start; offset < end; offset = lastOffsetOf(batches.at(-1)!) + 1) {
    const [read] = await source.read([{ topic: 't', partition: 0, offset, epoch: -1, origin: '' }], 100)
    if (read?.kind !== 'batches') throw new Error(JSON.stringify(read))
    batches.push(...read.batches)
  }
  return {
    start,
    end,
    batches,
    records: batches.flatMap(recordsIn).map(({ offset, value }) => `${offset}:${value}`),
    groups: await source.groups(),
  }
}
