import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer, type Server, type Socket } from 'node:net'

/**
 * Directions in which bytes pass: `there` from the side that dials, `back` to it. Silence keeps connections open and
 * drops all bytes. With `ends` false, the news that one end closed its connection is lost on the way as well.
 */
export type Way = { readonly there: boolean; readonly back: boolean; readonly ends?: boolean }

const OPEN: Way = { there: true, back: true }

/** A link between two processes that can be cut: in both directions or in one, by silence or by refusal. */
export class TcpProxy {
  readonly #server: Server
  readonly #target: number
  readonly #pairs = new Set<[Socket, Socket]>()
  #way = OPEN
  #refusing = false
  /** Bytes from the side that dials arrive this much later. */
  delayMs = 0

  static async to(target: number): Promise<TcpProxy> {
    const proxy = new TcpProxy(target)
    await once(proxy.#server.listen(0, 'localhost'), 'listening')
    return proxy
  }

  private constructor(target: number) {
    this.#target = target
    this.#server = createServer(socket => this.#accept(socket))
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  /** Silences the directions that are false in `way`: what is on its way there is lost, as when a switch forgets a port. */
  silence(way: Way): void {
    this.#way = way
  }

  /** Breaks all connections, and closes new ones at once. */
  refuse(): void {
    this.#refusing = true
    this.#closeAll()
  }

  /** Lets everything pass again. Streams that lost bytes cannot go on: they break, and are dialled anew. */
  heal(): void {
    const lossy = this.#way !== OPEN
    this.#way = OPEN
    this.#refusing = false
    if (lossy) this.#closeAll()
  }

  /** Forgets all connections without a word to the target, as a machine does that loses power and boots. Needs root on Linux, and Python. */
  async reboot(): Promise<void> {
    // A socket in this mode sends nothing when it is closed. Node cannot set the option.
    const repair =
      'import socket; TCP_REPAIR = 19; socket.socket(fileno=0).setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)'
    for (const [, target] of this.#pairs) {
      const [code] = await once(
        spawn('python3', ['-c', repair], { stdio: [target, 'ignore', 'inherit'] }),
        'exit',
      )
      if (code !== 0) throw new Error('a connection cannot be dropped in silence')
    }
    this.#closeAll()
  }

  close(): void {
    this.#server.close()
    this.#closeAll()
  }

  #accept(dialer: Socket): void {
    dialer.on('error', () => {})
    if (this.#refusing) return void dialer.destroy()
    const target = createConnection(this.#target, 'localhost')
    const pair: [Socket, Socket] = [dialer, target]
    this.#pairs.add(pair)

    const end = (): void => {
      this.#pairs.delete(pair)
      dialer.destroy()
      target.destroy()
    }

    const ended = (): void => {
      if (this.#way.ends !== false) end()
    }
    target.on('error', ended)
    dialer.on('close', ended)
    target.on('close', ended)
    dialer.on('data', bytes => {
      if (!this.#way.there) return
      if (this.delayMs === 0) target.write(bytes)
      else setTimeout(() => target.write(bytes), this.delayMs)
    })
    target.on('data', bytes => this.#way.back && dialer.write(bytes))
  }

  #closeAll(): void {
    for (const sockets of this.#pairs) for (const socket of sockets) socket.destroy()
  }
}
