import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { FrameSocket } from '../../io/frame-socket.ts'
import type { NodeNetwork } from '../../io/node-network.ts'
import type { MetadataNode } from '../../metadata-node/metadata-node.ts'
import type { MetadataAddresses } from './metadata-addresses.ts'

/** The streams that other metadata nodes open to this one. */
export class RaftStreams {
  readonly #network: NodeNetwork
  readonly #node: MetadataNode
  readonly #addresses: MetadataAddresses
  readonly #open = new Set<FrameSocket>()

  constructor(network: NodeNetwork, node: MetadataNode, addresses: MetadataAddresses) {
    this.#network = network
    this.#node = node
    this.#addresses = addresses
  }

  accept(request: IncomingMessage, socket: Socket, head: Buffer): void {
    this.#network.accept(request, socket, head, {
      opened: stream => void this.#open.add(stream),
      frame: (from, bytes) => this.#node.frame(from, bytes),
      proven: (from, stream, url) => {
        if (url !== null) this.#addresses.announced(from, url)
        this.#node.streamOpened(from, stream)
      },
      closed: (stream, proven) => {
        this.#open.delete(stream)
        if (proven !== null) this.#node.streamClosed(proven.from, proven.stream)
      },
    })
  }

  close(): void {
    for (const stream of this.#open) stream.close()
  }
}
