import type { ServiceEntry } from './node-process.ts'
import { TcpProxy, type Way } from './tcp-proxy.ts'

/** Links that can be cut, one from each node to each other node. Nodes are named by their ids. */
export class Links {
  readonly #proxies = new Map<string, TcpProxy>()

  /** Opens links from a node to all others. Returns the entries as that node must know them, to reach the others over these links. */
  async from(id: number, entries: readonly ServiceEntry[]): Promise<ServiceEntry[]> {
    return Promise.all(
      entries.map(async entry => {
        if (entry.id === id) return entry
        const proxy = await TcpProxy.to(entry.port)
        this.#proxies.set(`${id}>${entry.id}`, proxy)
        return { ...entry, port: proxy.port }
      }),
    )
  }

  silence(from: number, to: number, way: Way = { there: false, back: false }): void {
    this.#proxies.get(`${from}>${to}`)?.silence(way)
  }

  refuse(from: number, to: number): void {
    this.#proxies.get(`${from}>${to}`)?.refuse()
  }

  heal(): void {
    for (const proxy of this.#proxies.values()) proxy.heal()
  }

  close(): void {
    for (const proxy of this.#proxies.values()) proxy.close()
  }
}
