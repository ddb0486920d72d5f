// The network of the cluster. It has no route to any other.
//
//   control 10.77.0.1 ── bridge ──┬── node1 10.77.0.11 ── pods 10.78.1.x
//   (also DNS and the clients)    ├── node2 10.77.0.12 ── pods 10.78.2.x
//                                 └── node3 10.77.0.13 ── pods 10.78.3.x

export const CONTROL = '10.77.0.1'
/** The name at which clients outside the cluster reach node ports. */
export const ANY_NODE = 'nodes.test'
export const PODS = '10.78.0.0/16'
export const SERVICES = '10.79.0.0/24'
export const NODES = ['node1', 'node2', 'node3'] as const
export type NodeName = (typeof NODES)[number]

export const addressOf = (node: NodeName): string => `10.77.0.1${node.at(-1)}`
export const podsOf = (node: NodeName): string => `10.78.${node.at(-1)}.0/24`
