import type { ClusterKey } from './cluster-key.ts'
import { HttpClient } from './http-client.ts'
import { NodeNetwork } from './node-network.ts'
import { RequestServer } from './request-server.ts'
import type { SessionKind } from './session.ts'
import { SessionNetwork } from './session-network.ts'

/** The network of a node: a function for each kind of connection. Only its REST server listens by itself. */
export type Sockets = {
  http(): HttpClient
  /** Streams of Raft messages between metadata nodes. */
  streams(...ends: ConstructorParameters<typeof NodeNetwork>): NodeNetwork
  sessions(key: ClusterKey, kind: SessionKind): SessionNetwork
  /** A server for the requests of Kafka's clients. */
  requestServer(...parts: ConstructorParameters<typeof RequestServer>): RequestServer
}

/** The sockets of this machine. */
export const nodeSockets: Sockets = {
  http: () => new HttpClient(),
  streams: (...ends) => new NodeNetwork(...ends),
  sessions: (key, kind) => new SessionNetwork(key, kind),
  requestServer: (...parts) => new RequestServer(...parts),
}
