import type { Duplex } from 'node:stream'
import type { FastifyInstance } from 'fastify'

/**
 * Ends upgraded connections when the server closes. Node closes all others, and waits for these for as long as they stay open.
 * Their owners end those that they know of, but another node may dial at any moment.
 */
export function endUpgradedOnClose(app: FastifyInstance): void {
  const open = new Set<Duplex>()
  let isClosing = false

  app.server.on('upgrade', (_, socket) => {
    // The HTTP server does not handle errors of an upgraded socket. Without a listener, an error would end the process.
    socket.on('error', () => {})
    if (isClosing) return void socket.destroy()
    open.add(socket)
    socket.once('close', () => open.delete(socket))
  })

  app.addHook('preClose', async () => {
    isClosing = true
    for (const socket of open) socket.destroy()
  })
}
