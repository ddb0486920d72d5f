import { randomUUID } from 'node:crypto'
import { type AddressInfo, createServer } from 'node:net'
import type { MessagePort } from 'node:worker_threads'
import type { Call } from './clusters.ts'
import { Host } from './host.ts'
import { onMessage, SHARE, sendMessage } from './link.ts'

/** A thread that nobody needs any more ends after this. */
const IDLE_MS = 10_000

/** Runs clusters for the client at the port. `loaded` is called when the first cluster runs. */
export function serve(port: MessagePort, loaded: () => void): void {
  const host = new Host()
  let idle = setTimeout(() => process.exit(), IDLE_MS)
  port.on('message', async (message: Call | typeof SHARE) => {
    clearTimeout(idle)
    if (message === SHARE) return port.postMessage(await share())
    port.postMessage(await host.answer(message))
    if (message.name === 'start') loaded()
    clearTimeout(idle)
    if (host.isIdle) idle = setTimeout(() => process.exit(), IDLE_MS)
  })
}

/** Serves other processes. A client that knows the secret gets clusters of its own, which end with its connection. */
async function share(): Promise<string> {
  const secret = randomUUID()
  const server = createServer(socket => {
    const host = new Host()
    let isKnown = false
    onMessage(socket, async message => {
      if (isKnown) return sendMessage(socket, await host.answer(message as Call))
      isKnown = message === secret
      if (!isKnown) socket.destroy()
    })
    socket.on('error', () => {})
    socket.on('close', () => void host.stop())
  })

  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  return `${(server.address() as AddressInfo).port} ${secret}`
}
