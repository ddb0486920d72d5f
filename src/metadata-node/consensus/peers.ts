import { backoffMs } from 'dmq-wire/base/backoff'
import type { Clock, Timer } from '../../shared/io/clock.ts'
import type { Connection, Network, PeerProcess, Target } from '../../shared/io/network.ts'
import type { Envelope } from '../raft/message.ts'
import { encodeEnvelope } from './message-codec.ts'

export type PeersEvents = {
  frame(from: number, bytes: Buffer): void
  connected(nodeId: number): void
  disconnected(nodeId: number, reason: string): void
  /** The node's process is gone: every connection with it is closed, and it refuses new ones. */
  lost(nodeId: number): void
}

/** A stream that another node opened to this one, and the protocol that both speak on it. */
export type AcceptedStream = {
  readonly protocol: number
  readonly connection: Connection
  readonly process: PeerProcess
}

const RETRY_MS = { first: 20, max: 500 }

/**
 * The streams to the other metadata nodes, dialled again whenever they break. Each node dials every other, and sends on
 * the stream that it dialled; sending never waits, and what cannot be sent is dropped. Snapshots have a stream of their
 * own, dialled when the first one goes out, so that no heartbeat waits behind them.
 *
 * A process that ends closes its connections, and its port refuses new ones. When the stream to a node and all those from
 * it are closed and dialling is refused, its process is gone. A closed connection alone proves nothing.
 */
export class Peers {
  readonly #network: Network
  readonly #clock: Clock
  readonly #events: PeersEvents
  readonly #links = new Map<number, Link>()
  readonly #bulk = new Map<number, Link>()
  /** Streams that each node has opened to this one. */
  readonly #accepted = new Map<number, Set<AcceptedStream>>()

  constructor(network: Network, clock: Clock, targets: readonly Target[], events: PeersEvents) {
    this.#network = network
    this.#clock = clock
    this.#events = events
    this.setTargets(targets)
  }

  /** Dials nodes that are new, or have moved. A node that is not named keeps its stream: if it leaves, it must hear of that. */
  setTargets(targets: readonly Target[]): void {
    for (const target of targets) {
      const { nodeId } = target
      const known = this.#links.get(nodeId)
      if (known !== undefined && sameAddress(target, known.target)) continue
      known?.close()
      this.#bulk.get(nodeId)?.close()
      this.#bulk.delete(nodeId)
      this.#links.set(nodeId, this.#dial(target))
    }
  }

  #dial(target: Target): Link {
    const { nodeId } = target
    return new Link(this.#network, this.#clock, target, {
      ...this.#events,
      connected: () => {
        this.#closeStreamsOfCopies(nodeId)
        this.#events.connected(nodeId)
      },
      refused: () => {
        if (!this.#accepted.has(nodeId)) this.#events.lost(nodeId)
      },
    })
  }

  /** A copy may have been admitted while the node's address was silent. The process that answers there goes first. */
  #closeStreamsOfCopies(nodeId: number): void {
    const found = this.processOf(nodeId)
    for (const { connection, process } of [...(this.#accepted.get(nodeId) ?? [])])
      if (found !== undefined && isCopy(process, found)) connection.close()
  }

  targetOf(nodeId: number): Target | undefined {
    return this.#links.get(nodeId)?.target
  }

  /** Returns the process at the node's address. Undefined: there is no stream to it. */
  processOf(nodeId: number): PeerProcess | undefined {
    const link = this.#links.get(nodeId)
    return link?.open ? link.process : undefined
  }

  /** Sends a message; false: it was dropped. */
  send(envelope: Envelope): boolean {
    const { to, message } = envelope
    const link = this.#links.get(to)
    // A ticket proves the address only if it goes there.
    if (link !== undefined && message.type === 'joinReply' && message.ticket !== 0) return link.send(envelope)
    if (link === undefined || (!link.open && this.#accepted.has(to))) return this.#answer(envelope)
    if (message.type !== 'installSnapshot') return link.send(envelope)
    return this.#bulkBeside(link).send(envelope)
  }

  /**
   * Sends on a stream that the other node opened: it goes both ways. This is needed if the node is not at the address known
   * here, because it has moved, or because this node still lacks the entries with its address.
   */
  #answer(envelope: Envelope): boolean {
    for (const { protocol, connection } of this.#accepted.get(envelope.to) ?? []) {
      const frame = encodeEnvelope(envelope, protocol)
      if (frame !== null && connection.send(frame)) return true
    }
    return false
  }

  /**
   * Returns the snapshot stream beside a link. If the two speak different protocols, the other node now runs another release,
   * and the stream is dead. It is dialled again: if its old protocol has no messages for snapshots, nothing would ever be sent
   * on it, and it would never notice that its other end is gone.
   */
  #bulkBeside(link: Link): Link {
    const { nodeId } = link.target
    const known = this.#bulk.get(nodeId)
    if (known === undefined) return this.#dialBulk(link.target)
    if (!known.open || !link.open || known.protocol === link.protocol) return known
    known.close()
    return this.#dialBulk(link.target)
  }

  #dialBulk(target: Target): Link {
    const nothing = (): void => {}
    const events = { ...this.#events, connected: nothing, disconnected: nothing, refused: nothing }
    const link = new Link(this.#network, this.#clock, target, events)
    this.#bulk.set(target.nodeId, link)
    return link
  }

  isConnected(nodeId: number): boolean {
    return this.#links.get(nodeId)?.open ?? false
  }

  /** Nodes that this one reaches, and that have no stream to it. */
  oneWay(): number[] {
    return [...this.#links.keys()].filter(id => this.isConnected(id) && !this.#accepted.has(id))
  }

  /** Reason why there is no stream to a node, from the last attempt; null: there is one, or no attempt has ended yet. */
  faultOf(nodeId: number): string | null {
    return this.#links.get(nodeId)?.fault ?? null
  }

  /** Oldest protocol among the nodes that are connected now; null while none is. */
  oldestProtocol(): number | null {
    const spoken = [...this.#links.values()].filter(link => link.open).map(link => link.protocol)
    return spoken.length === 0 ? null : Math.min(...spoken)
  }

  /** A node has opened a stream to this one. */
  streamOpened(nodeId: number, stream: AcceptedStream): void {
    const streams = this.#accepted.get(nodeId) ?? new Set()
    this.#accepted.set(nodeId, streams.add(stream))
    // The node runs, and is answered on the stream to it: dial that at once, if it still waits to be dialled again.
    this.#links.get(nodeId)?.lookNow()
  }

  streamClosed(nodeId: number, stream: AcceptedStream): void {
    const streams = this.#accepted.get(nodeId)
    if (streams?.delete(stream) !== true || streams.size > 0) return
    this.#accepted.delete(nodeId)
    this.#links.get(nodeId)?.lookNow()
  }

  close(): void {
    for (const link of [...this.#links.values(), ...this.#bulk.values()]) link.close()
  }
}

/** True for two processes on the same disk, or on copies of one. Other disks with the node's id are a matter for Raft. */
export function isCopy(one: PeerProcess, other: PeerProcess): boolean {
  return one.directoryUuid === other.directoryUuid && one.incarnationId !== other.incarnationId
}

function sameAddress(a: Target, b: Target): boolean {
  return a.host === b.host && a.port === b.port
}

type LinkEvents = Pick<PeersEvents, 'frame' | 'connected' | 'disconnected'> & {
  /** The address refused the connection. */
  refused(): void
}

class Link {
  readonly target: Target
  readonly #network: Network
  readonly #clock: Clock
  readonly #events: LinkEvents
  #connection: Connection
  #failedDials = 0
  #retry: Timer | null = null
  #closed = false
  open = false
  fault: string | null = null
  protocol = 0
  process: PeerProcess | undefined

  constructor(network: Network, clock: Clock, target: Target, events: LinkEvents) {
    this.#network = network
    this.#clock = clock
    this.target = target
    this.#events = events
    this.#connection = this.#dial()
  }

  send(envelope: Envelope): boolean {
    if (!this.open) return false
    const frame = encodeEnvelope(envelope, this.protocol)
    return frame !== null && this.#connection.send(frame)
  }

  close(): void {
    this.#closed = true
    this.#retry?.cancel()
    this.#connection.close()
  }

  /** Dials at once, if the link waits before its next attempt. */
  lookNow(): void {
    if (this.#closed || this.#retry === null) return
    this.#retry.cancel()
    this.#retry = null
    this.#connection = this.#dial()
  }

  #dial(): Connection {
    const { nodeId } = this.target
    return this.#network.connect(this.target, {
      opened: (protocol, process) => {
        this.process = process
        this.open = true
        this.fault = null
        this.protocol = protocol
        this.#failedDials = 0
        this.#events.connected(nodeId)
      },
      frame: bytes => this.#events.frame(nodeId, bytes),
      closed: (reason, refused) => this.#broken(reason, refused),
    })
  }

  #broken(reason: string, refused: boolean): void {
    const wasOpen = this.open
    this.open = false
    this.fault = reason
    if (this.#closed) return
    // A stream that was open is dialled again without delay: if the process at its other end is gone, that is known at once.
    this.#redial(wasOpen ? 0 : backoffMs(RETRY_MS, this.#failedDials++))
    if (wasOpen) this.#events.disconnected(this.target.nodeId, reason)
    if (refused) this.#events.refused()
  }

  #redial(delayMs: number): void {
    this.#retry = this.#clock.timer(delayMs, () => {
      this.#retry = null
      if (!this.#closed) this.#connection = this.#dial()
    })
  }
}
