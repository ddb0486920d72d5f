import type { NodeId } from '../../../../src/metadata-node/raft/entry.ts'
import type { Input, MemberChange } from '../../../../src/metadata-node/raft/input.ts'
import type { Envelope } from '../../../../src/metadata-node/raft/message.ts'
import type { RaftOptions } from '../../../../src/metadata-node/raft/options.ts'
import type {
  ProposalResult,
  ReadRequest,
  SnapshotPart,
  SnapshotRead,
} from '../../../../src/metadata-node/raft/output.ts'
import { Chance } from '../../../harness/chance.ts'
import type { Disk } from './disk.ts'
import { NO_FAULTS } from './faults.ts'
import { messageText } from './message-text.ts'
import { diskOf, Node, type Observer } from './node.ts'
import { Safety } from './safety.ts'

type Process = {
  persisting: boolean
  draining: boolean
  capturing: boolean
  storing: boolean
  /** The last part of a received snapshot, while the snapshot is being made durable; otherwise null. */
  accepting: SnapshotPart | null
  pausedUntil: number
}
type Event = { readonly at: number; readonly run: () => void }

const ARCHIVE_MAX = 300

/**
 * Nodes on one virtual clock. Messages, writes and reads are events at random times, so a quick one may overtake a slow
 * one. One seed decides everything. {@link Safety} checks every step of every node.
 */
export class Cluster {
  readonly nodes = new Map<NodeId, Node>()
  readonly safety = new Safety(this.nodes)
  /** Observer of the nodes that are added from now on. */
  observer: Observer | null = this.safety
  readonly chance: Chance
  faults = NO_FAULTS
  now = 0
  /** One line for each event; null if nobody wants to read them. */
  trace: string[] | null = null
  readonly #events: Event[] = []
  readonly #cut = new Set<string>()
  readonly #up = new Map<Node, Process>()
  readonly #slow = new Map<Node, number>()
  readonly #archive: Envelope[] = []
  /** Number of refusals of each node that are already in the trace. */
  readonly #noted = new Map<Node, number>()
  /** A node takes a snapshot after it has applied this many entries since the last one. */
  snapshotEvery = Number.POSITIVE_INFINITY
  /** Number of times that entries were read back from disk. */
  reads = 0
  #token = 0

  constructor(seed: number) {
    this.chance = new Chance(seed)
  }

  /** Returns a cluster of nodes with empty disks. It founds itself. */
  static empty(seed: number, size: number, options: Partial<RaftOptions> = {}): Cluster {
    const cluster = new Cluster(seed)
    const configuredVoters = Array.from({ length: size }, (_, i) => i + 1)
    for (const id of configuredVoters) cluster.add({ id, configuredVoters, ...options })
    return cluster
  }

  add(options: Partial<RaftOptions> & { id: NodeId }, disk?: Partial<Disk>): Node {
    const random = new Chance(this.chance.between(1, 1e9)).fraction
    const node = new Node({ random, uuid: diskOf(options.id), ...options }, disk, this.observer)
    if (this.nodes.has(node.id)) this.#up.delete(this.node(node.id))
    this.nodes.set(node.id, node)
    node.now = this.now
    this.#up.set(node, running())
    this.#collect(node)
    return node
  }

  node(id: NodeId): Node {
    return this.nodes.get(id)!
  }

  /** Returns nodes that are in the middle of an install: the received snapshot is complete, or the log does not start after it yet. */
  installing(): Node[] {
    const resets = (node: Node) => node.pending.some(({ resetTo }) => resetTo !== null)
    return [...this.#up].filter(([node, { accepting }]) => accepting || resets(node)).map(([node]) => node)
  }

  // Faults.

  isUp(node: Node): boolean {
    return this.#up.has(node)
  }

  /** Crashes a node. Its pending writes are lost, except the first `writesDone`: these reached the disk, but nobody knows it. */
  crash(node: Node, writesDone = 0): void {
    this.#note(`node ${node.id} crashes`)
    const accepting = this.#up.get(node)?.accepting
    this.#up.delete(node)
    node.crash(writesDone)

    if (accepting && this.chance.happens(0.5)) node.accept(accepting)
    const { incoming } = node.disk
    if (incoming !== null) {
      // Received data that was not synced may be gone.
      const have = this.chance.between(0, incoming.data.length)
      node.disk.incoming = { id: incoming.id, data: incoming.data.slice(0, have) }
    }

    for (const other of this.#up.keys())
      if (this.chance.happens(this.faults.lossReported)) this.after(1, () => this.lose(other, node.id))
  }

  /** Tells this node that the process of a peer is gone, whether that is true or not. */
  lose(node: Node, peer: NodeId): void {
    if (!this.isUp(node)) return
    this.#note(`node ${node.id} hears that ${peer} is gone`)
    this.step(node, { type: 'peerLost', peer })
  }

  restart(node: Node): void {
    this.#note(`node ${node.id} starts`)
    node.now = this.now
    this.#up.set(node, running())
    node.start()
    this.#collect(node)
  }

  /** Starts the same node on an empty disk. */
  wipe(node: Node, options: Partial<RaftOptions> & { uuid: string }): Node {
    if (this.isUp(node)) this.crash(node)
    return this.add({ ...node.options, ...options })
  }

  /** Pauses the process (as with SIGSTOP, or a stalled event loop). Everything that arrives meanwhile waits. */
  pause(node: Node, ms: number): void {
    const process = this.#up.get(node)
    if (process !== undefined) process.pausedUntil = this.now + ms
  }

  /** Makes writes of this node take up to `ms` longer, until it is called again. */
  slowDisk(node: Node, ms: number): void {
    this.#slow.set(node, ms)
  }

  cutLink(from: NodeId, to: NodeId): void {
    this.#cut.add(`${from}>${to}`)
  }

  /** Cuts all links between nodes of different groups. */
  partition(...groups: NodeId[][]): void {
    this.#cut.clear()
    for (const from of this.nodes.keys()) {
      for (const to of this.nodes.keys()) {
        if (!groups.some(group => group.includes(from) && group.includes(to))) this.cutLink(from, to)
      }
    }
  }

  healLinks(): void {
    this.#cut.clear()
  }

  // Time.

  run(ms: number): void {
    const end = this.now + ms
    while (this.#advance(end)) {}
    this.now = end
  }

  /** Runs until the condition holds; fails when it does not within the limit. */
  until(condition: () => boolean, limitMs: number, what: string): void {
    const end = this.now + limitMs
    while (!condition()) {
      if (!this.#advance(end)) throw new Error(`not within ${limitMs} ms: ${what}`)
    }
  }

  after(ms: number, run: () => void): void {
    const event = { at: this.now + ms, run }
    const before = this.#events.findLastIndex(other => other.at <= event.at)
    this.#events.splice(before + 1, 0, event)
  }

  /** Runs the next event or timer, if it is due by `end`. */
  #advance(end: number): boolean {
    const event = this.#events[0]
    const node = this.#nextTimer()
    const timerAt = node === null ? Number.POSITIVE_INFINITY : this.#timerAt(node)
    const at = Math.max(this.now, Math.min(event?.at ?? Number.POSITIVE_INFINITY, timerAt))
    if (at > end) return false
    this.now = at
    if (node !== null && timerAt <= (event?.at ?? Number.POSITIVE_INFINITY)) this.step(node, { type: 'tick' })
    else this.#events.shift()!.run()
    return true
  }

  #nextTimer(): Node | null {
    let next: Node | null = null
    for (const [node, { draining }] of this.#up) {
      if (!draining && (next === null || this.#timerAt(node) < this.#timerAt(next))) next = node
    }
    return next
  }

  #timerAt(node: Node): number {
    return Math.max(node.deadline, this.#up.get(node)!.pausedUntil)
  }

  // One node.

  step(node: Node, input: Input): void {
    const process = this.#up.get(node)!
    node.now = this.now
    if (!this.chance.happens(this.faults.batch)) {
      node.step(input)
      this.#collect(node)
      return
    }

    node.feed(input)
    if (process.draining) return
    process.draining = true
    this.#later(node, this.chance.between(0, 2), () => {
      process.draining = false
      node.drain()
      this.#collect(node)
    })
  }

  /** Runs something in this process later. It does not run if the process has ended by then. A paused process runs it when it goes on. */
  #later(node: Node, ms: number, run: () => void): void {
    const process = this.#up.get(node)
    this.after(ms, () => {
      if (this.#up.get(node) !== process || process === undefined) return
      if (process.pausedUntil > this.now) return this.#later(node, process.pausedUntil - this.now, run)
      node.now = this.now
      run()
    })
  }

  #collect(node: Node): void {
    if (this.trace !== null)
      for (const { from, reason, text } of node.refusals.slice(this.#noted.get(node) ?? 0))
        this.#note(`node ${node.id} refuses ${from}: ${reason}, ${text}`)
    this.#noted.set(node, node.refusals.length)
    // The driver ends a process whose disk is not the recorded one.
    const fatal = node.options.autoJoin === undefined ? 'wipedReceiver' : 'replacedReceiver'
    if (node.refusals.some(({ reason }) => reason === fatal)) return this.crash(node)

    for (const envelope of node.outbox.splice(0)) this.#send(node, envelope)
    for (const request of node.reads.splice(0)) this.#read(node, request)
    for (const request of node.snapshotReads.splice(0)) this.#readPart(node, request)
    this.#store(node)
    this.#persist(node)

    const newest = node.disk.snapshots.at(-1)?.id.index ?? 0
    if (node.applied - newest >= this.snapshotEvery) this.takeSnapshot(node)
  }

  /** Starts the next write, if none is under way. It includes some of the writes that wait. */
  #persist(node: Node): void {
    const process = this.#up.get(node)!
    if (process.persisting || node.pending.length === 0) return

    process.persisting = true
    const count = this.chance.between(1, node.pending.length)
    const ms =
      this.chance.between(...this.faults.persistMs) + this.chance.between(0, this.#slow.get(node) ?? 0)

    this.#later(node, ms, () => {
      process.persisting = false
      node.persistTogether(count)
      this.#collect(node)
    })
  }

  #read(node: Node, request: ReadRequest): void {
    this.reads += 1
    const entries = node.readEntries(request, 3)
    this.#later(node, this.chance.between(0, 5), () => {
      this.step(node, { type: 'entriesRead', request, entries })
    })
  }

  // Snapshots. Between two steps of a snapshot everything else goes on, and a crash may come after any step.

  /** Begins a snapshot of the state as it is now. */
  takeSnapshot(node: Node): void {
    const process = this.#up.get(node)
    const snapshot = process?.capturing === false ? node.capture() : null
    if (snapshot === null || process === undefined) return
    process.capturing = true
    this.#later(node, this.#snapshotMs(), () => {
      process.capturing = false
      node.keep(snapshot)
      this.#collect(node)
    })
  }

  #readPart(node: Node, request: SnapshotRead): void {
    this.#later(node, this.#snapshotMs(), () => {
      this.step(node, { type: 'snapshotRead', request, data: node.readPart(request) })
    })
  }

  /** Stores parts of a snapshot one after the other. After the last part, the snapshot is accepted and installed. */
  #store(node: Node): void {
    const process = this.#up.get(node)!
    if (process.storing || node.snapshotParts.length === 0) return

    process.storing = true
    const part = node.snapshotParts.shift()!
    const done = (): void => {
      process.storing = false
      this.#collect(node)
    }

    this.#later(node, this.#snapshotMs(), () => {
      if (!node.storePart(part)) return done()
      process.accepting = part
      this.#later(node, this.#snapshotMs(), () => {
        process.accepting = null
        node.accept(part)
        node.takeOver(part)
        done()
      })
    })
  }

  #snapshotMs(): number {
    return this.chance.between(...this.faults.snapshotMs)
  }

  // The network.

  #send(sender: Node, envelope: Envelope): void {
    const { faults, chance } = this
    this.#archive[
      this.#archive.length < ARCHIVE_MAX ? this.#archive.length : chance.between(0, ARCHIVE_MAX - 1)
    ] = envelope
    if (chance.happens(faults.replay)) this.#carry(chance.pick(this.#archive))

    if (chance.happens(faults.drop)) return
    if (chance.happens(faults.dropReported)) {
      this.#later(sender, 1, () => this.step(sender, { type: 'sendFailed', peer: envelope.to }))
      return
    }
    this.#carry(envelope)
    if (chance.happens(faults.duplicate)) this.#carry(envelope)
  }

  #carry(envelope: Envelope): void {
    this.after(this.chance.between(...this.faults.delayMs), () => this.#deliver(envelope))
  }

  #deliver(envelope: Envelope): void {
    const receiver = this.nodes.get(envelope.to)
    if (receiver === undefined || this.#cut.has(`${envelope.from}>${envelope.to}`)) return
    this.#later(receiver, 0, () => {
      this.#note(messageText(envelope))
      this.step(receiver, { type: 'message', envelope })
    })
  }

  #note(text: string): void {
    this.trace?.push(`${String(this.now).padStart(6)} ${text}`)
  }

  // The view of a caller.

  /** Returns the leader that knows every commit, if there is one. */
  leader(): Node | null {
    const leaders = [...this.#up.keys()].filter(node => node.leads)
    return leaders.sort((a, b) => b.raft.term - a.raft.term)[0] ?? null
  }

  untilLeader(limitMs: number): Node {
    this.until(() => this.leader() !== null, limitMs, 'a leader')
    return this.leader()!
  }

  propose(node: Node, text: string): ProposalResult {
    node.now = this.now
    const result = node.propose(text)
    this.#collect(node)
    return result
  }

  change(node: Node, change: MemberChange): ProposalResult {
    node.now = this.now
    this.#note(`node ${node.id} is asked for ${JSON.stringify(change)}`)
    const result = node.change(change)
    this.#collect(node)
    return result
  }

  read(node: Node): number {
    node.now = this.now
    this.#token += 1
    node.read(this.#token)
    this.#collect(node)
    return this.#token
  }

  /** Tells whether all these nodes have applied the same entries. */
  agree(ids: readonly NodeId[] = [...this.nodes.keys()]): boolean {
    const nodes = ids.map(id => this.node(id))
    const last = nodes[0]!.status.last
    return nodes.every(node => {
      const own = node.status.last
      return own.index === last.index && own.term === last.term && node.applied === last.index
    })
  }

  texts(node: Node): string[] {
    const texts = node.state.filter(({ type }) => type === 'Text')
    return texts.map(({ data }) => new TextDecoder().decode(data))
  }
}

function running(): Process {
  return {
    persisting: false,
    draining: false,
    capturing: false,
    storing: false,
    accepting: null,
    pausedUntil: 0,
  }
}
