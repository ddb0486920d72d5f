import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { addressOf, hostPort, httpUrl } from 'dmq-wire/base/node-address'
import type { ForeignNodes } from '../../shared/base/foreign-nodes.ts'
import type { Network, PeerProcess, Target } from '../../shared/io/network.ts'
import { isCopy, type Peers } from './peers.ts'

/** A process that has opened a stream, and proved the cluster key. */
export type Dialer = {
  readonly nodeId: number
  readonly url: string
  readonly process: PeerProcess
  /** Returns whether its stream is still open. */
  readonly isOpen: () => boolean
}

/** What was found at an address. */
type Found = { readonly target: Target; readonly process: PeerProcess }

const REMEMBERED_MAX = 64

/**
 * Decides whether a process that dials this node is the metadata node that it says it is. A copy of a disk has the id, the key, the
 * certificate and the directory UUID of its original. So the node is the process that answers at the address which is known here.
 * Only while that address is silent may the node be elsewhere: it has moved, or its name still leads to its old pod.
 */
export class PeerAdmission {
  readonly #network: Network
  readonly #peers: Pick<Peers, 'targetOf' | 'processOf' | 'isConnected' | 'faultOf'>
  readonly #strangers: ForeignNodes
  /** The process that was admitted last, by the id of its node. */
  readonly #admitted = new Map<number, Pick<Dialer, 'url' | 'process'>>()
  /** Why processes were refused, by incarnation id. Each has run beside its original, so it stays refused when that one restarts. */
  readonly #refused = new BoundedMap<string, string>(REMEMBERED_MAX)
  readonly #probes = new Map<string, Promise<Found | null>>()

  constructor(
    network: Network,
    peers: Pick<Peers, 'targetOf' | 'processOf' | 'isConnected' | 'faultOf'>,
    strangers: ForeignNodes,
  ) {
    this.#network = network
    this.#peers = peers
    this.#strangers = strangers
  }

  /** Returns the process that this node takes for the other one. Undefined: it knows none. */
  processOf(nodeId: number): PeerProcess | undefined {
    return this.#peers.processOf(nodeId) ?? this.#admitted.get(nodeId)?.process
  }

  /** Resolves with whether the stream may be used. A process that is not known yet costs one more handshake. */
  async admits(dialer: Dialer): Promise<boolean> {
    const { nodeId: id, url, process } = dialer
    const { incarnationId } = process
    const reason = this.#refused.get(incarnationId) ?? (await this.#objection(dialer))
    // A process that has ended meanwhile was no copy: its successor has answered.
    if (!dialer.isOpen()) return false
    if (reason === null) {
      this.#admitted.set(id, { url, process })
      return true
    }

    this.#refused.set(incarnationId, reason)
    this.#strangers.refused({ kind: 'metadata', id, url, incarnationId }, reason)
    return false
  }

  /** Null: nothing speaks against the dialer. */
  async #objection(dialer: Dialer): Promise<string | null> {
    const { nodeId, process } = dialer
    if (this.processOf(nodeId)?.incarnationId === process.incarnationId) return null

    const all = await Promise.all(this.#addressesOf(dialer).map(target => this.#probe(target, dialer)))
    const found = all.filter(one => one !== null)
    if (found.some(one => one.process.incarnationId === process.incarnationId)) return null
    const original = found.find(one => isCopy(one.process, process))
    if (original === undefined) return null
    return `metadata node ${nodeId} answers at ${hostPort(original.target.host, original.target.port)}, as another process`
  }

  /** Returns the addresses at which the original may answer: the one that this node dials, and the one to which it has moved. */
  #addressesOf({ nodeId, url }: Dialer): Target[] {
    const target = this.#peers.targetOf(nodeId)
    const targetUrl = target && httpUrl(target.host, target.port)
    // A pod that has restarted must not wait for its old address to time out. If a process turns up there, it goes first.
    const isSilent =
      url === targetUrl && !this.#peers.isConnected(nodeId) && this.#peers.faultOf(nodeId) !== null
    const last = this.#admitted.get(nodeId)?.url ?? null
    const moved = last === null || last === url || last === targetUrl ? null : addressOf(last)
    return [
      ...(target === undefined || isSilent ? [] : [target]),
      ...(moved === null ? [] : [{ nodeId, ...moved }]),
    ]
  }

  /**
   * Dials afresh, since an open stream may lead to a machine that has lost power. Null: nobody answers. The other node may check this
   * one in turn, so the streams of one dialer share a probe.
   */
  #probe(target: Target, { process }: Dialer): Promise<Found | null> {
    const key = `${target.nodeId} ${target.host} ${target.port} ${process.incarnationId}`
    const probe =
      this.#probes.get(key) ??
      new Promise<Found | null>(resolve => {
        const connection = this.#network.connect(target, {
          opened: (_, found) => {
            resolve({ target, process: found })
            connection.close()
          },
          frame: () => {},
          closed: () => resolve(null),
        })
      }).finally(() => this.#probes.delete(key))
    this.#probes.set(key, probe)
    return probe
  }
}
