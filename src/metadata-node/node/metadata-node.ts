import { join } from 'node:path'
import { messageOf } from 'dmq-wire/base/errors'
import type { ForeignNodes } from '../../shared/base/foreign-nodes.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { Disk } from '../../shared/io/disk.ts'
import { FreeSpaceWatch } from '../../shared/io/free-space-watch.ts'
import type { Network, Target } from '../../shared/io/network.ts'
import type { CommandType } from '../../shared/metadata/command.ts'
import { supports, VOTERS_JOIN_BY_THEMSELVES } from '../../shared/metadata/features.ts'
import { Consensus, type ConsensusEvents } from '../consensus/consensus.ts'
import { decodeEnvelope } from '../consensus/message-codec.ts'
import { PeerAdmission } from '../consensus/peer-admission.ts'
import { type AcceptedStream, Peers } from '../consensus/peers.ts'
import { restore } from '../consensus/restore.ts'
import type { SnapshotOptions } from '../consensus/snapshots.ts'
import type { RaftOptions, Restored } from '../raft/options.ts'
import { type Configuration, membersOf } from '../raft/voters.ts'
import type { Log } from '../raft-log/raft-log.ts'
import { SegmentedLog } from '../raft-log/segmented-log.ts'
import { SnapshotStore } from '../raft-log/snapshot-store.ts'
import { MetadataState } from './metadata-state.ts'

/** Disk, clock and network of a metadata node. The simulator brings its own. */
export type World = { readonly disk: Disk; readonly clock: Clock; readonly network: Network }

export type MetadataNodeOptions = {
  readonly raft: RaftOptions & SnapshotOptions
  /** Folder of the log, in the data directory. */
  readonly folder: string
  /** Addresses of the other metadata nodes, from the configuration file. */
  readonly targets: readonly Target[]
  readonly segmentBytes?: number
  /** Bytes of the newest commands that are kept for callers that ask what changed. */
  readonly changeRingBytes?: number
  /** Free bytes that the disk must have. Proposals are refused while it has less. */
  readonly freeBytesMin: number
  /** Opens a log that is kept elsewhere than in segments. */
  readonly openLog?: () => Promise<Log>
}

export type MetadataNodeEvents = Omit<ConsensusEvents, 'membersChanged'> & {
  connected(nodeId: number): void
  disconnected(nodeId: number, reason: string): void
  unreadable(from: number, reason: string): void
  /** The process of a node was found to be gone. */
  lost(nodeId: number): void
  tornWriteCut(torn: NonNullable<SegmentedLog['torn']>): void
  /** There is too little space left; proposals are refused until there is more. */
  lowDisk(bytes: number, least: number): void
  enoughDisk(): void
  /** The members changed, as this node's own log says. */
  members?(configuration: Configuration): void
  /** A snapshot on this disk is damaged; an older one serves. */
  snapshotDamaged(reason: string): void
}

/** A metadata node without its HTTP: log, Raft, peers and state machine. It runs on the {@link World} that it is given. */
export class MetadataNode {
  readonly electionTimeoutMs: number
  readonly consensus: Consensus
  readonly metadata: MetadataState
  readonly #log: Log
  readonly #peers: Peers
  readonly #network: Network
  readonly #events: MetadataNodeEvents
  readonly freeSpace: FreeSpaceWatch

  /** Opens a node from its disk. Throws {@link DamagedLog}, and the errors of the disk. */
  static async open(
    options: MetadataNodeOptions,
    world: World,
    events: MetadataNodeEvents,
  ): Promise<MetadataNode> {
    const log = await (options.openLog?.() ?? openSegments(options, world, events))
    const store = new SnapshotStore(world.disk, join(options.folder, 'snapshots'))
    const { snapshotBytesMin } = options.raft
    const metadata = new MetadataState(world.clock, {
      // A larger snapshot delays the next one. This limit keeps the history too small to cause that by itself.
      savedHistoryBytes: snapshotBytesMin / 4,
      ...(options.changeRingBytes === undefined ? {} : { ringBytes: options.changeRingBytes }),
    })
    const { restored, damaged } = await restore(log, store, metadata, options.raft.tailBytesMax)
    for (const reason of damaged) events.snapshotDamaged(reason)
    return new MetadataNode(options, world, events, { log, store, metadata, restored })
  }

  private constructor(
    options: MetadataNodeOptions,
    { disk, clock, network }: World,
    events: MetadataNodeEvents,
    { log, store, metadata, restored }: Recovered,
  ) {
    this.freeSpace = new FreeSpaceWatch(
      options,
      { disk, clock },
      {
        lowDisk: (free, least) => {
          events.lowDisk(free, least)
          this.consensus.refuseProposals(type => {
            const left = this.freeSpace.freeBytes ?? free
            return USES_RESERVE.has(type) && left >= least * LAST_SHARE ? null : fullText(left, least)
          })
        },
        enoughDisk: () => {
          events.enoughDisk()
          this.consensus.refuseProposals(() => null)
        },
      },
    )

    this.electionTimeoutMs = options.raft.electionTimeoutMs
    this.#log = log
    this.#network = network
    this.#events = events
    this.metadata = metadata

    const membersChanged = (members: Configuration): void => {
      this.#peers.setTargets(targetsOf(members, options))
      events.members?.(members)
    }
    const mayReplaceDisks = (): boolean => supports(metadata.image.cluster, VOTERS_JOIN_BY_THEMSELVES)
    this.consensus = new Consensus({ ...options.raft, mayReplaceDisks }, restored, {
      log,
      store,
      clock,
      stateMachine: metadata,
      send: envelope => this.#peers.send(envelope),
      events: { ...events, membersChanged },
    })

    this.#peers = new Peers(network, clock, options.targets, {
      frame: (from, bytes) => this.frame(from, bytes),
      connected: nodeId => {
        events.connected(nodeId)
        this.consensus.sendFailed(nodeId)
      },
      disconnected: (nodeId, reason) => {
        events.disconnected(nodeId, reason)
        this.consensus.sendFailed(nodeId)
      },
      lost: nodeId => {
        events.lost(nodeId)
        this.consensus.peerLost(nodeId)
      },
    })
  }

  /** Returns the check that a stream of another node must pass. */
  newAdmission(strangers: ForeignNodes): PeerAdmission {
    return new PeerAdmission(this.#network, this.#peers, strangers)
  }

  /** Takes a stream that another node has opened to this one. That node has proved the cluster key, and was admitted. */
  streamOpened(from: number, stream: AcceptedStream): void {
    this.#peers.streamOpened(from, stream)
  }

  streamClosed(from: number, stream: AcceptedStream): void {
    this.#peers.streamClosed(from, stream)
  }

  /** Returns whether the stream to that node is open. */
  isConnected(nodeId: number): boolean {
    return this.#peers.isConnected(nodeId)
  }

  /** Returns why the stream to that node is not open, if that is known. */
  faultOf(nodeId: number): string | null {
    return this.#peers.faultOf(nodeId)
  }

  /** Returns the nodes that this one reaches, and that do not reach it. */
  oneWay(): readonly number[] {
    return this.#peers.oneWay()
  }

  /** The oldest protocol that a connected node speaks. */
  get oldestProtocol(): number | null {
    return this.#peers.oldestProtocol()
  }

  /** Takes a frame from a node that has proved the cluster key. A frame that does not decode comes from a newer release, or is a bug. */
  frame(from: number, bytes: Buffer): void {
    try {
      const envelope = decodeEnvelope(bytes)
      if (envelope.from === from) this.consensus.receive(envelope)
    } catch (error) {
      this.#events.unreadable(from, messageOf(error))
    }
  }

  /** Stops all communication. The log is still open. */
  stop(): void {
    this.freeSpace.stop()
    this.consensus.stop()
    this.#peers.close()
  }

  /** Closes the log after a {@link stop}. Resolves when nothing in the data directory is touched any more. */
  async close(): Promise<void> {
    await this.consensus.close()
    await this.#log.close()
  }
}

async function openSegments(
  { raft, folder, segmentBytes }: MetadataNodeOptions,
  { disk }: World,
  events: MetadataNodeEvents,
): Promise<Log> {
  const log = await SegmentedLog.open({
    disk,
    folder: join(folder, 'raft'),
    owner: `metadata-${raft.id} ${raft.uuid}`,
    ...(segmentBytes === undefined ? {} : { segmentBytes }),
  })
  if (log.torn !== null) events.tornWriteCut(log.torn)
  return log
}

type Recovered = {
  readonly log: Log
  readonly store: SnapshotStore
  readonly metadata: MetadataState
  readonly restored: Restored
}

/** Returns all other nodes: those of the configuration file, and members that it does not name, with their address from the log. */
function targetsOf(members: Configuration, { raft, targets }: MetadataNodeOptions): Target[] {
  const recorded = membersOf(members).flatMap(({ id, host, port }) =>
    id === raft.id || host === undefined || port === undefined ? [] : [{ nodeId: id, host, port }],
  )
  const byId = new Map([...recorded, ...targets].map(target => [target.nodeId, target]))
  return [...byId.values()]
}

/** The reserve is there for commands that free space, and for those that keep partitions served meanwhile. */
const USES_RESERVE: ReadonlySet<string> = new Set<CommandType>([
  'DeleteTopicCommand',
  'UpdateTopicConfigCommand',
  'ChangeClusterConfigCommand',
  'ChangeOwnConfigCommand',
  'NoteWriteFaultCommand',
  'RegisterBrokerCommand',
  'UpdateBrokerStatusCommand',
  'UpdateISRCommand',
])
/** Below this share of the reserve even those are refused: a log that cannot be written ends the node. */
const LAST_SHARE = 1 / 8

function fullText(free: number, least: number): string {
  return (
    `the disk of the controller has ${free} bytes left, of which ${least} are its reserve; make room, or hand ` +
    'leadership to another metadata node (dmq quorum transfer)'
  )
}
