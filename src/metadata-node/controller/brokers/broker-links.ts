/** The live session of one broker process, whatever carries it. */
export type BrokerLink = {
  readonly brokerId: number
  /** Epoch of the registration with which the process opened the session. */
  readonly brokerEpoch: number
  /** `body`: JSON text. Throws when no answer comes. */
  request(name: string, body: string, timeoutMs: number): Promise<LinkAnswer>
  close(reason: string): void
}

export type LinkAnswer = { readonly status: number; readonly body: unknown }

type Opened = (brokerId: number, brokerEpoch: number) => void
type Lost = (brokerId: number, brokerEpoch: number, reason: string) => void

/**
 * Keeps the session of each broker that has one with this node: one each, the latest. A lost session means that the
 * connection is gone, not yet that the process is: the listeners draw the conclusions.
 */
export class BrokerLinks {
  readonly #links = new Map<number, BrokerLink>()
  /** Signs of life that each link has given. */
  readonly #signs = new WeakMap<BrokerLink, number>()
  readonly #opened = new Set<Opened>()
  readonly #lost = new Set<Lost>()
  #openedCount = 0

  /** Calls back with every session that begins. Returns the function that stops it. */
  onOpened(listener: Opened): () => void {
    this.#opened.add(listener)
    return () => void this.#opened.delete(listener)
  }

  /** Calls back with every session that ended, except those that this node ended or that a newer one replaced. */
  onLost(listener: Lost): () => void {
    this.#lost.add(listener)
    return () => void this.#lost.delete(listener)
  }

  opened(link: BrokerLink): void {
    const { brokerId, brokerEpoch } = link
    const before = this.#links.get(brokerId)
    this.#links.set(brokerId, link)
    this.#openedCount += 1
    before?.close('this broker opened another session')
    for (const listener of this.#opened) listener(brokerId, brokerEpoch)
  }

  closed(link: BrokerLink, reason: string): void {
    const { brokerId, brokerEpoch } = link
    if (this.#links.get(brokerId) !== link) return
    this.#links.delete(brokerId)
    for (const listener of this.#lost) listener(brokerId, brokerEpoch, reason)
  }

  /** Notes a sign of life: something came on the link. */
  heard(link: BrokerLink): void {
    this.#signs.set(link, this.#signsOf(link) + 1)
  }

  /** Returns the open links, each with the number of its signs of life. */
  signs(): Map<BrokerLink, number> {
    return new Map([...this.#links.values()].map(link => [link, this.#signsOf(link)]))
  }

  #signsOf(link: BrokerLink): number {
    return this.#signs.get(link) ?? 0
  }

  /** Ends a link whose other side is gone without a message. It counts as lost. */
  drop(link: BrokerLink, reason: string): void {
    this.closed(link, reason)
    link.close(reason)
  }

  /** Returns the link of this registration of the broker; undefined if it holds none. */
  of(brokerId: number, brokerEpoch: number): BrokerLink | undefined {
    const link = this.#links.get(brokerId)
    return link?.brokerEpoch === brokerEpoch ? link : undefined
  }

  /** Counts the sessions: open now, and opened and closed since the process started. */
  status(): { readonly open: number; readonly opened: number; readonly closed: number } {
    const open = this.#links.size
    return { open, opened: this.#openedCount, closed: this.#openedCount - open }
  }

  /** Ends all sessions. No listener is told that they are lost. */
  closeAll(reason: string): void {
    const links = [...this.#links.values()]
    this.#links.clear()
    for (const link of links) link.close(reason)
  }
}
