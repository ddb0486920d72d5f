import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { PeerAdmission } from '../../metadata-node/consensus/peer-admission.ts'
import type { MetadataNode } from '../../metadata-node/node/metadata-node.ts'
import type { FrameSocket } from '../../shared/io/frame-socket.ts'
import type { Accepted, NodeNetwork } from '../../shared/io/node-network.ts'
import type { MetadataAddresses } from './metadata-addresses.ts'

/** Frames that wait while their sender is checked. Raft repeats what is dropped beyond that. */
const WAITING_FRAMES_MAX = 16
/** A refused node dials again as soon as its stream closes, so the stream stays open and unread for this long. */
const REFUSED_MS = 2_000

type Parts = {
  readonly network: NodeNetwork
  readonly node: MetadataNode
  readonly addresses: MetadataAddresses
  readonly admission: PeerAdmission
}

/** The streams that other metadata nodes open to this one. */
export class RaftStreams {
  readonly #parts: Parts
  readonly #open = new Set<FrameSocket>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  accept(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const { network, node, addresses, admission } = this.#parts
    let state: 'unchecked' | 'admitted' | 'closed' = 'unchecked'
    const waiting: Buffer[] = []

    const check = async (nodeId: number, stream: Accepted, url: string): Promise<void> => {
      const isOpen = (): boolean => state !== 'closed'
      if (!(await admission.admits({ nodeId, url, process: stream.process, isOpen })) || !isOpen())
        return void setTimeout(() => stream.connection.close(), REFUSED_MS).unref()
      state = 'admitted'
      addresses.announced(nodeId, url)
      node.streamOpened(nodeId, stream)
      for (const bytes of waiting.splice(0)) node.frame(nodeId, bytes)
    }

    network.accept(request, socket, head, {
      opened: stream => void this.#open.add(stream),
      frame: (from, bytes) => {
        if (state === 'admitted') node.frame(from, bytes)
        else if (waiting.length < WAITING_FRAMES_MAX) waiting.push(bytes)
      },
      proven: (from, stream, url) => void check(from, stream, url),
      closed: (stream, proven) => {
        this.#open.delete(stream)
        if (state === 'admitted') node.streamClosed(proven!.from, proven!.stream)
        state = 'closed'
      },
    })
  }

  close(): void {
    for (const stream of this.#open) stream.close()
  }
}
