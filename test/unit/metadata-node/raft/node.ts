import {
  type Entry,
  FOUND_CLUSTER,
  type HardState,
  type NodeId,
} from '../../../../src/metadata-node/raft/entry.ts'
import type { Input, MemberChange } from '../../../../src/metadata-node/raft/input.ts'
import type { Envelope, Message } from '../../../../src/metadata-node/raft/message.ts'
import type { RaftOptions } from '../../../../src/metadata-node/raft/options.ts'
import type {
  Output,
  Persist,
  ProposalResult,
  ReadIndexResult,
  ReadRequest,
  Refusal,
  SnapshotPart,
  SnapshotRead,
} from '../../../../src/metadata-node/raft/output.ts'
import { Raft } from '../../../../src/metadata-node/raft/raft.ts'
import { type Snapshot, sameSnapshot } from '../../../../src/metadata-node/raft/snapshot.ts'
import type { Status } from '../../../../src/metadata-node/raft/status.ts'
import { encodeFounding } from '../../../../src/metadata-node/raft/voters.ts'
import { seeded } from '../../../harness/chance.ts'
import {
  type Disk,
  decodeState,
  dropBefore,
  encodeState,
  entryAt,
  keepSnapshot,
  receivePart,
  restore,
  type StoredSnapshot,
  write,
} from './disk.ts'

export const CLUSTER_ID = 'the-cluster'

export const TIMING = { electionTimeoutMs: 100, electionJitterMs: 100, heartbeatIntervalMs: 20 } as const

/** Sees everything that a node does, as it does it. */
export interface Observer {
  /** Called when a write is issued. The node's log in memory is still as before. */
  issued(node: Node, persist: Persist): void
  /** Called when a write becomes durable. The disk is still as before. */
  written(node: Node, persist: Persist): void
  sent(node: Node, envelope: Envelope): void
  applied(node: Node, entry: Entry): void
  /** Called when the node takes over the state of a snapshot. `state`: the entries in it. */
  installed(node: Node, snapshot: Snapshot, state: readonly Entry[]): void
  /** Called when the node starts. `cut`: it finished an install that a crash had interrupted. */
  started(node: Node, cut: boolean): void
  /** Called when a caller reads. {@link Observer.answered} must then cover everything that is committed by now. */
  asked(node: Node, token: number): void
  answered(node: Node, result: ReadIndexResult): void
  /** Called when the node is at rest: all of its output has been taken. */
  rested(node: Node): void
}

/**
 * One simulated metadata node: a Raft core, its disk, and the writes that are not durable yet. It does the work of the
 * driver, without a network. Sent messages wait in `outbox`, reads in `reads`, parts of snapshots in `snapshotReads` and
 * `snapshotParts`. Writes become durable when `persist` is called. The state is the list of all applied entries.
 */
export class Node {
  readonly options: RaftOptions
  readonly observer: Observer | null
  readonly disk: Disk
  now = 0
  raft!: Raft
  pending: Persist[] = []
  /** The log as the core has it: the one on disk, changed by the pending writes. The first entry has index `base + 1`. */
  log: Entry[] = []
  base = 0
  state: Entry[] = []
  deadline = 0
  outbox: Envelope[] = []
  reads: ReadRequest[] = []
  snapshotReads: SnapshotRead[] = []
  snapshotParts: SnapshotPart[] = []
  results: ProposalResult[] = []
  readIndexes: ReadIndexResult[] = []
  refusals: Refusal[] = []

  constructor(
    options: Partial<RaftOptions> & { id: NodeId },
    disk?: Partial<Disk>,
    observer?: Observer | null,
  ) {
    const { id } = options
    const voters = options.configuredVoters ?? [id]
    const blank: HardState = { term: 0, votedFor: null, commit: 0, clusterId: null }
    const nothing = { base: 0, entries: [], snapshots: [], incoming: null }
    this.disk = { uuid: options.uuid ?? diskOf(id), hardState: blank, ...nothing, ...disk }

    this.options = {
      ...DEFAULTS,
      random: seeded(id),
      uuid: this.disk.uuid,
      configuredVoters: voters,
      ...options,
    }
    this.observer = observer ?? null

    this.start()
  }

  get id(): NodeId {
    return this.options.id
  }

  get status(): Status {
    return this.raft.status(this.now)
  }

  get applied(): number {
    return this.state.length
  }

  /** Tells whether the node leads and has committed an entry of its own term. Only then does it know every commit. */
  get leads(): boolean {
    const { role, term, commit } = this.status
    return role === 'LEADER' && this.raft.describe(commit)?.id.term === term
  }

  entryAt(index: number): Entry | undefined {
    return entryAt({ base: this.base, entries: this.log }, index)
  }

  start(): void {
    const { restored, cut } = restore(this.disk, this.options.tailBytesMax)
    this.base = this.disk.base
    this.log = [...this.disk.entries]
    const newest = this.disk.snapshots.at(-1)
    this.state = newest === undefined ? [] : decodeState(newest.data).state
    this.raft = new Raft(this.options, restored, this.now)
    this.observer?.started(this, cut)
    this.drain()
  }

  /** Stops the node at once. The first `writesDone` pending writes reach the disk, but nobody knows it. */
  crash(writesDone = 0): void {
    for (const persist of this.pending.slice(0, writesDone)) this.#write(persist)
    this.pending = []
    this.outbox = []
    this.reads = []
    this.snapshotReads = []
    this.snapshotParts = []
    this.results = []
    this.readIndexes = []
  }

  step(input: Input): void {
    this.feed(input)
    this.drain()
  }

  /** Gives an input to the core. Its output waits until the next `drain`, together with that of later inputs. */
  feed(input: Input): void {
    this.raft.step(input, this.now)
  }

  drain(): void {
    const output = this.raft.takeOutput()
    if (output.persist !== null) {
      this.observer?.issued(this, output.persist)
      this.pending.push(output.persist)
      const log = { base: this.base, entries: this.log }
      write(log, output.persist)
      this.base = log.base
    }
    for (const envelope of output.messages) this.observer?.sent(this, envelope)
    for (const result of output.readIndexes) this.observer?.answered(this, result)

    this.outbox.push(...output.messages)
    this.reads.push(...output.reads)
    this.results.push(...output.proposals)
    this.readIndexes.push(...output.readIndexes)
    this.refusals.push(...output.refusals)
    this.deadline = output.nextDeadline

    this.#carryOutSnapshots(output)
    this.#apply(output.applyTo)
    this.observer?.rested(this)
  }

  #carryOutSnapshots(output: Output): void {
    if (output.install !== null) this.#install(output.install)
    this.snapshotReads.push(...output.snapshotReads)
    this.snapshotParts.push(...output.snapshotParts)
    if (output.install === null && output.dropBefore === 0) return
    const wanted = [...this.raft.snapshots, ...output.pinned]
    this.disk.snapshots = this.disk.snapshots.filter(({ id }) => wanted.some(one => sameSnapshot(one, id)))
    if (output.dropBefore > 0) dropBefore(this.disk, output.dropBefore)
  }

  #install(snapshot: Snapshot): void {
    const stored = this.disk.snapshots.find(({ id }) => sameSnapshot(id, snapshot.id))
    if (stored === undefined) throw new Error(`snapshot ${snapshot.id.index} is taken over and not there`)
    this.state = decodeState(stored.data).state
    this.observer?.installed(this, snapshot, this.state)
  }

  #apply(to: number): void {
    if (to === this.applied) return
    while (this.applied < to) {
      const from = this.applied + 1
      for (const entry of this.raft.entries(from, to, 1000) ?? this.#readDisk(from, to)) {
        this.observer?.applied(this, entry)
        this.state.push(entry)
      }
    }
    this.raft.step({ type: 'applied', index: to }, this.now)
  }

  #readDisk(from: number, to: number): Entry[] {
    if (from <= this.disk.base) throw new Error(`entry ${from} is wanted and dropped`)
    return this.disk.entries.slice(from - 1 - this.disk.base, to - this.disk.base)
  }

  /** Makes the next writes durable, and reports each to the core. By default it does all of them, one after the other. */
  persist(count = Number.POSITIVE_INFINITY): void {
    for (let done = 0; done < count && this.pending.length > 0; done++) this.persistTogether(1)
  }

  /** Makes several writes durable, and reports them as one. */
  persistTogether(count: number): void {
    const writes = this.pending.splice(0, count)
    for (const persist of writes) this.#write(persist)
    this.step({ type: 'persisted', write: writes.at(-1)!.write })
  }

  #write(persist: Persist): void {
    this.observer?.written(this, persist)
    write(this.disk, persist)
    this.disk.hardState = persist.hardState
  }

  /** Returns entries for a follower, at most `countMax`. */
  readEntries({ from, to }: ReadRequest, countMax: number): Entry[] {
    return this.#readDisk(from, Math.min(to, from + countMax - 1))
  }

  // Snapshots. A crash may come after each of these steps.

  /** Returns the present state as a snapshot; null if there is nothing new to save. */
  capture(): StoredSnapshot | null {
    const point = this.raft.describe(this.applied)
    const newest = this.disk.snapshots.at(-1)?.id.index ?? 0
    return point === null || newest >= this.applied ? null : encodeState(point, this.state, this.id)
  }

  /** Puts a captured state on disk. */
  keep(snapshot: StoredSnapshot): void {
    keepSnapshot(this.disk, snapshot)
    const { id, configuration } = snapshot
    this.step({ type: 'snapshotTaken', snapshot: { id, configuration } })
  }

  takeSnapshot(): void {
    this.keep(this.capture()!)
  }

  /** Returns a part of a snapshot for a follower; null if the snapshot is gone. */
  readPart({ snapshot, offset, bytesMax }: SnapshotRead): Uint8Array | null {
    const stored = this.disk.snapshots.find(({ id }) => sameSnapshot(id, snapshot))
    return stored === undefined ? null : stored.data.slice(offset, offset + bytesMax)
  }

  /** Keeps a part of a leader's snapshot. Returns whether the snapshot is whole. */
  storePart(part: SnapshotPart): boolean {
    const { snapshot, offset, data } = part.message
    const have = receivePart(this.disk, snapshot, offset, data)
    this.step({ type: 'snapshotStored', part, offset: have })
    return have === snapshot.bytes
  }

  /** Makes a received snapshot durable under its own name. The core does not know of it yet. */
  accept({ message: { snapshot } }: SnapshotPart): void {
    const { data } = this.disk.incoming!
    const { configuration } = decodeState(data)
    keepSnapshot(this.disk, { id: snapshot, configuration, data, origin: 'received' })
    this.disk.incoming = null
  }

  takeOver(part: SnapshotPart): void {
    const { id, configuration } = this.disk.snapshots.find(one =>
      sameSnapshot(one.id, part.message.snapshot),
    )!
    this.step({ type: 'snapshotReceived', part, snapshot: { id, configuration } })
  }

  // Short forms for the scripted tests.

  /** Delivers a message from a recorded voter on its recorded disk. */
  receive(from: NodeId, message: Message, over: Partial<Envelope> = {}): void {
    this.step({ type: 'message', envelope: this.envelope(from, message, over) })
  }

  envelope(from: NodeId, message: Message, over: Partial<Envelope> = {}): Envelope {
    const { id, uuid } = this.options
    return {
      from,
      to: id,
      clusterId: CLUSTER_ID,
      recoveryEpoch: 0,
      fromUuid: diskOf(from),
      toUuid: uuid,
      message,
      ...over,
    }
  }

  propose(text: string, token = 0): ProposalResult {
    this.step({ type: 'propose', proposal: { type: 'Text', data: bytes(text) }, token })
    return this.results.at(-1)!
  }

  change(change: MemberChange): ProposalResult {
    this.step({ type: 'changeMembers', change, token: 0 })
    return this.results.at(-1)!
  }

  /** Asks for a read. The answer names the token, which no process of any node may use again. */
  read(token: number): void {
    this.observer?.asked(this, token)
    this.step({ type: 'readIndex', token })
  }

  /** Lets `ms` pass. The driver's timer fires if it is due. */
  elapse(ms: number): void {
    this.now += ms
    if (this.now >= this.deadline) this.step({ type: 'tick' })
  }

  /** Returns everything that was sent since the last call, without the sender's address. */
  taken(): (Message & { to: NodeId })[] {
    return this.outbox.splice(0).map(({ to, message }) => ({ to, ...message }))
  }

  /** Makes the node the leader: the election timeout passes, and these peers grant pre-vote and vote. Everything up to the victory is durable. */
  lead(...supporters: NodeId[]): void {
    this.now = this.deadline
    this.step({ type: 'tick' })
    const asked = this.status.term + 1
    for (const from of supporters)
      this.receive(from, { type: 'voteReply', term: asked, preVote: true, granted: true })
    this.persist()
    for (const from of supporters)
      this.receive(from, { type: 'voteReply', term: asked, preVote: false, granted: true })
    if (this.status.role !== 'LEADER') throw new Error(`node ${this.id} did not win term ${asked}`)
  }
}

const DEFAULTS = {
  ...TIMING,
  newClusterId: CLUSTER_ID,
  commitNoticeDelayMs: 0,
  appendBytesMax: 4096,
  inflightCountMax: 8,
  inflightBytesMax: 65_536,
  uncommittedBytesMax: 65_536,
  tailBytesMax: 1_048_576,
  snapshotPartBytes: 1024,
  readsMax: 100,
}

export function diskOf(id: NodeId): string {
  return `disk-${id}`
}

/** Returns a voter of a founded cluster with voters 1 to `size`. Its log has entries of these terms; the first is the founding entry. */
export function voter(
  id: NodeId,
  size: number,
  terms: readonly number[],
  more: { hardState?: Partial<HardState>; options?: Partial<RaftOptions> } = {},
): Node {
  const term = terms.at(-1) ?? 0
  const hardState = { term, votedFor: null, commit: 0, clusterId: CLUSTER_ID, ...more.hardState }
  const configuredVoters = Array.from({ length: size }, (_, i) => i + 1)
  return new Node({ id, configuredVoters, ...more.options }, { hardState, entries: logOf(size, terms) })
}

/** Returns entries of these terms. Their bytes depend only on index and term, as in any two logs of one cluster. */
export function logOf(size: number, terms: readonly number[]): Entry[] {
  return terms.map((term, i) => (i === 0 ? foundingEntry(size) : entry(i + 1, term)))
}

export function entry(index: number, term: number): Entry {
  return { index, term, type: 'Text', data: bytes(`${index} of term ${term}`) }
}

function foundingEntry(size: number): Entry {
  const voters = Array.from({ length: size }, (_, i) => ({ id: i + 1, uuid: diskOf(i + 1) }))
  return { index: 1, term: 1, type: FOUND_CLUSTER, data: encodeFounding(CLUSTER_ID, voters) }
}

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}
