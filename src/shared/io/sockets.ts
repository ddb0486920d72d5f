import type { ClusterKey } from './cluster-key.ts'
import type { HttpOptions } from './http-client.ts'
import { HttpClient } from './http-client.ts'
import { NodeNetwork } from './node-network.ts'
import { RequestServer } from './request-server.ts'
import type { SessionKind } from './session.ts'
import { SessionNetwork } from './session-network.ts'
import type { Dial } from './tls/node-dialer.ts'

/** The network of a node: a function for each kind of connection. Only its REST server listens by itself. */
export type Sockets = {
  http(options?: HttpOptions): HttpClient
  /** Streams of Raft messages between metadata nodes. */
  streams(...ends: ConstructorParameters<typeof NodeNetwork>): NodeNetwork
  sessions(key: ClusterKey, kind: SessionKind, dial?: Dial | null): SessionNetwork
  /** A server for the requests of Kafka's clients. */
  requestServer(...parts: ConstructorParameters<typeof RequestServer>): RequestServer
}

/** The sockets of this machine. */
export const nodeSockets: Sockets = {
  http: options => new HttpClient(options),
  streams: (...ends) => new NodeNetwork(...ends),
  sessions: (key, kind, dial) => new SessionNetwork(key, kind, dial),
  requestServer: (...parts) => new RequestServer(...parts),
}
