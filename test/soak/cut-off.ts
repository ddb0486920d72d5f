import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'

/** Loaded into a node with `--import`. After the message "cut" the node has no network, and after "heal" it has one again. */
const sockets = new Set<Socket>()
let isCut = false

function opened(message: unknown): void {
  const { socket } = message as { readonly socket: Socket }
  sockets.add(socket)
  socket.once('close', () => sockets.delete(socket))
  if (isCut) socket.destroy()
}

for (const channel of ['net.client.socket', 'net.server.socket']) subscribe(channel, opened)
process.on('message', message => {
  isCut = message === 'cut'
  if (isCut) for (const socket of sockets) socket.destroy()
})
