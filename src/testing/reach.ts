import { networkInterfaces } from 'node:os'
import { hostFault, hostPort } from 'dmq-wire/base/node-address'
import { KAFKA_LISTENER } from '../storage-node/broker/listener.ts'
import { HOST } from './free-ports.ts'
import type { ClusterOptions } from './types.ts'

/** Where brokers listen for clients, and by which name clients reach them. */
export type Reach = { readonly host: string; readonly advertisedHost: string }

export function reachOf({ host = HOST, advertisedHost }: ClusterOptions): Reach {
  if (advertisedHost !== undefined || hostFault(host) === null)
    return { host, advertisedHost: advertisedHost ?? host }
  const outer = Object.values(networkInterfaces())
    .flat()
    .find(one => one?.family === 'IPv4' && !one.internal)
  return { host, advertisedHost: outer?.address ?? HOST }
}

/** Returns the flags of a broker that serves at this port. 0: at any free one. */
export function listenerFlags({ host, advertisedHost }: Reach, port: number): Record<string, string> {
  return {
    // A test that names a host wants to be reached there.
    insecure: 'true',
    listeners: `${KAFKA_LISTENER}://${hostPort(host, port)}`,
    'advertised-listeners': `${KAFKA_LISTENER}://${hostPort(advertisedHost, port)}`,
  }
}
