import type { Leadership } from '../../../src/metadata-node/consensus/consensus.ts'
import type { AcceptedStream } from '../../../src/metadata-node/consensus/peers.ts'
import type { SnapshotOptions } from '../../../src/metadata-node/consensus/snapshots.ts'
import { MetadataNode, type MetadataNodeEvents } from '../../../src/metadata-node/node/metadata-node.ts'
import type { RaftOptions } from '../../../src/metadata-node/raft/options.ts'
import type { Refusal } from '../../../src/metadata-node/raft/output.ts'
import type { Target } from '../../../src/shared/io/network.ts'
import { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'
import { type Lateness, VirtualClock } from '../world/virtual-clock.ts'
import type { Endpoint, VirtualNetwork } from '../world/virtual-network.ts'
import type { Machine } from './machine.ts'

export interface ProcessObserver {
  /** Called when something has reached the process. */
  reached(process: MetadataProcess): void
  opened(process: MetadataProcess): void
  /** Called when the process is killed or loses power. */
  ended(process: MetadataProcess): void
  /** Called when the node says that it cannot go on, or could not start. A real process would end here. */
  gaveUp(process: MetadataProcess, error: unknown): void
  changed(process: MetadataProcess, leadership: Leadership): void
  refused(process: MetadataProcess, refusal: Refusal): void
  unreadable(process: MetadataProcess, from: number, reason: string): void
  tornWriteCut(process: MetadataProcess): void
  lost(process: MetadataProcess, nodeId: number): void
  snapshot(process: MetadataProcess, what: 'taken' | 'installed' | 'failed' | 'damaged'): void
  slowDisk(process: MetadataProcess): void
  disconnected(process: MetadataProcess, nodeId: number, reason: string): void
}

/**
 * Tells whether a drive belongs to the cluster. member: the newest committed configuration names it; former: an earlier
 * configuration did, or one that is not committed yet does; foreign: none did; unfounded: there is no cluster.
 */
export type Membership = 'unfounded' | 'member' | 'former' | 'foreign'

export type ProcessParts = {
  readonly timeline: Timeline
  readonly network: VirtualNetwork
  readonly lateness: Lateness
  readonly raft: RaftOptions & SnapshotOptions
  readonly segmentBytes: number
  readonly newestProtocol: number
  readonly targets: readonly Target[]
  readonly observer: ProcessObserver
  /** Returns whether the drive of this process belongs to the cluster, by the configurations in the log. */
  readonly membership: () => Membership
}

/** One run of a real metadata node, from start to end, in the virtual world. */
export class MetadataProcess implements Endpoint {
  readonly nodeId: number
  readonly incarnationId: string
  readonly machine: Machine
  readonly life: ProcessLife
  readonly clock: VirtualClock
  readonly #parts: ProcessParts
  node: MetadataNode | null = null
  /** Set when a write or sync of its log has failed. From then on it may say nothing more. */
  hasFailedDisk = false
  /** Set when it has met a fault of the disk. It may end for that. */
  hasMetFault = false
  led = false
  /** Set when it was told to stop, and only ends its writes. */
  isStopping = false
  #proposedAt = -1
  /** Number of reads from its drive by the time that the node was open. */
  readsAtOpen = 0

  constructor(machine: Machine, parts: ProcessParts) {
    this.nodeId = machine.id
    this.incarnationId = `${machine.id}.${++machine.starts}`
    this.machine = machine
    this.#parts = parts
    this.life = new ProcessLife(() => parts.observer.reached(this))
    this.clock = new VirtualClock(parts.timeline, machine.clock, this.life, machine.chance, parts.lateness)
  }

  get membership(): Membership {
    return this.#parts.membership()
  }

  /** Notes that a client has just proposed something. */
  proposed(): void {
    this.#proposedAt = this.clock.idleRuns
  }

  /** True if the loop has not turned since a client proposed something. */
  get hasNewProposals(): boolean {
    return this.#proposedAt === this.clock.idleRuns
  }

  get newestProtocol(): number {
    return this.#parts.newestProtocol
  }

  get listens(): boolean {
    return this.node !== null
  }

  start(): void {
    const { observer, network, raft, targets, segmentBytes } = this.#parts
    const disk = this.machine.drive.attach(this.life)
    network.started(this)

    const options = { raft, folder: '/data', targets, segmentBytes, freeBytesMin: 0 }
    const world = { disk, clock: this.clock, network: network.of(this) }
    const opened = (node: MetadataNode): void => {
      if (!this.life.alive) return
      this.node = node
      observer.opened(this)
    }

    this.life.enter('call', () => {
      MetadataNode.open(options, world, this.#events()).then(opened, error => observer.gaveUp(this, error))
    })
  }

  #events(): MetadataNodeEvents {
    const { observer } = this.#parts
    return {
      changed: leadership => observer.changed(this, leadership),
      refused: refusal => observer.refused(this, refusal),
      connected: () => {},
      disconnected: (nodeId, reason) => observer.disconnected(this, nodeId, reason),
      unreadable: (from, reason) => observer.unreadable(this, from, reason),
      tornWriteCut: () => observer.tornWriteCut(this),
      lost: nodeId => observer.lost(this, nodeId),
      snapshotTaken: () => observer.snapshot(this, 'taken'),
      snapshotInstalled: () => observer.snapshot(this, 'installed'),
      snapshotFailed: () => observer.snapshot(this, 'failed'),
      snapshotDamaged: () => observer.snapshot(this, 'damaged'),
      slowDisk: () => observer.slowDisk(this),
      lowDisk: () => {},
      enoughDisk: () => {},
      fatal: error => observer.gaveUp(this, error),
    }
  }

  // Input from other nodes, one line each, as the server hands it on.

  frame(from: number, bytes: Buffer): void {
    this.node?.frame(from, bytes)
  }

  streamOpened(from: number, stream: AcceptedStream): void {
    this.node?.streamOpened(from, stream)
  }

  streamClosed(from: number, stream: AcceptedStream): void {
    this.node?.streamClosed(from, stream)
  }
}
