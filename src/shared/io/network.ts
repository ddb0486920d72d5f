/**
 * Streams of frames between nodes. A frame arrives whole or not at all; frames of one connection arrive in order; a
 * connection may break at any time, and then an unknown tail of what was sent is lost.
 */
export interface Network {
  /** Opens a stream to another node. Never throws: `closed` reports every failure. */
  connect(target: Target, events: ConnectionEvents): Connection
}

export type Target = { readonly nodeId: number; readonly host: string; readonly port: number }

/** The process at one end of a stream. A copy of a disk has the same directory UUID, and another incarnation id. */
export type PeerProcess = { readonly incarnationId: string; readonly directoryUuid: string }

export type ConnectionEvents = {
  /** `protocol`: the newest version that both ends speak. */
  opened(protocol: number, peer: PeerProcess): void
  frame(bytes: Buffer): void
  /** Called once, whether or not the connection was ever open. `refused`: a host answered that nobody listens at the port. */
  closed(reason: string, refused: boolean): void
}

export interface Connection {
  /** Never waits. False: the frame was dropped, because the stream is not open or too much is queued on it. */
  send(frame: Buffer): boolean
  close(): void
}
