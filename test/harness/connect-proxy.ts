import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import type { Duplex } from 'node:stream'

/** A proxy as HTTPS_PROXY names one. It demands a login, and leads every tunnel to its port on loopback, so no name is looked up. */
export async function startConnectProxy() {
  const targets: string[] = []
  const sockets = new Set<Duplex>()
  const server = createServer().on('connect', ({ url, headers }, client: Duplex) => {
    sockets.add(client.on('error', () => {}))
    if (headers['proxy-authorization'] !== `Basic ${btoa('ada:p@ss')}`)
      return void client.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n')
    targets.push(url!)
    client.write('HTTP/1.1 200 OK\r\n\r\n')
    const upstream = connect(Number(url!.split(':').at(-1)), '127.0.0.1')
    sockets.add(upstream.on('error', () => client.destroy()))
    client.pipe(upstream).pipe(client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return {
    url: `http://ada:p%40ss@${address}`,
    urlWithoutLogin: `http://${address}`,
    /** `host:port` of each tunnel. */
    targets,
    [Symbol.dispose](): void {
      for (const socket of sockets) socket.destroy()
      server.close()
    },
  }
}
