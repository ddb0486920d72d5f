import { connect, isIP, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { type InPlaceReader, readInPlace } from './in-place-reads.ts'
import { freeChunk } from './socket-chunk.ts'

export type ForeignSocket = Socket
export type Address = { readonly host: string; readonly port: number }

/** Connects to a server that is no node of this cluster. With `tls`, its certificate has to name its host. */
export function connectTo(address: Address, tls: ConnectionOptions | null): ForeignSocket {
  const named = isIP(address.host) === 0 ? { servername: address.host } : {}
  const socket = tls === null ? connect(address) : connectTls({ ...address, ...named, ...tls })
  return socket.setNoDelay().on('timeout', () => socket.destroy(new Error('it is silent')))
}

/** Gives all that arrives to the reader. To be called while the socket connects. */
export function readWith(socket: ForeignSocket, reader: InPlaceReader): void {
  // Until then Node may change the handle, for each address of the host.
  socket.once('connect', () => readInPlace(socket, reader))
  socket.on('data', (chunk: Buffer) => {
    reader.took(chunk, false)
    freeChunk(chunk)
  })
}

/** The socket ends with an error when no byte moves for this long. 0: never. */
export function endAfterSilence(socket: ForeignSocket, ms: number): void {
  socket.setTimeout(ms)
}
