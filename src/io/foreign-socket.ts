import { connect, isIP, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'

export type ForeignSocket = Socket
export type Address = { readonly host: string; readonly port: number }

/** Connects to a server that is no node of this cluster. With `tls`, its certificate has to name its host. */
export function connectTo(address: Address, tls: ConnectionOptions | null): ForeignSocket {
  const named = isIP(address.host) === 0 ? { servername: address.host } : {}
  return (tls === null ? connect(address) : connectTls({ ...address, ...named, ...tls })).setNoDelay()
}
