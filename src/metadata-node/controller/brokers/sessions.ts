import type { Broker } from '../../../shared/metadata/broker.ts'

/** Details that a broker reports about itself with its heartbeats. */
export type BrokerReport = {
  readonly resources?: Readonly<Record<string, number>>
  readonly health?: Readonly<Record<string, unknown>>
}

/** A controlled shutdown: the version that all other brokers must have before the broker may stop, and since when it waits. */
export type Shutdown = { readonly epoch: number; readonly version: number; readonly since: number }

/** Everything that the controller remembers of one broker. Times are monotonic milliseconds. */
type Session = {
  /** Last sign of life; null: none has come here. */
  heardAt: number | null
  /** Start of the session: the last sign of life, or the first time that the broker was looked for. */
  since: number
  /** Last report; null: none since this process of the broker registered. */
  report: BrokerReport | null
  shutdown: Shutdown | null
}

/**
 * Sessions of all brokers: soft state of one leadership, never in the log.
 *
 * A pause of the controller itself extends every session by its length: our own stall never fences anyone.
 */
export class Sessions {
  readonly #sessions = new Map<number, Session>()
  readonly #timeoutMs: number
  #checkedAt: number

  constructor(timeoutMs: number, now: number) {
    this.#timeoutMs = timeoutMs
    this.#checkedAt = now
  }

  #begin(brokerId: number, since: number): Session {
    const session: Session = { heardAt: null, since, report: null, shutdown: null }
    this.#sessions.set(brokerId, session)
    return session
  }

  heard(brokerId: number, now: number): void {
    const session = this.#sessions.get(brokerId) ?? this.#begin(brokerId, now)
    session.heardAt = now
    session.since = now
  }

  /** A heartbeat may leave out what has not changed. */
  reported(brokerId: number, report: BrokerReport): void {
    const session = this.#sessions.get(brokerId)!
    session.report = { ...session.report, ...report }
  }

  reportOf(brokerId: number): BrokerReport | null {
    return this.#sessions.get(brokerId)?.report ?? null
  }

  /** Returns the resources from the broker's last report, on top of those it registered with. */
  resourcesOf({ brokerId, resources }: Pick<Broker, 'brokerId' | 'resources'>): Broker['resources'] {
    return { ...resources, ...this.reportOf(brokerId)?.resources }
  }

  shutdownOf(brokerId: number): Shutdown | null {
    return this.#sessions.get(brokerId)?.shutdown ?? null
  }

  shutsDown(brokerId: number, shutdown: Shutdown | null): void {
    this.#sessions.get(brokerId)!.shutdown = shutdown
  }

  /** Another process of the broker registers: reports of the one before say nothing about it. */
  renew(brokerId: number, now: number): void {
    this.forget(brokerId)
    this.heard(brokerId, now)
  }

  forget(brokerId: number): void {
    this.#sessions.delete(brokerId)
  }

  /** Null: no sign of life has come here. */
  heardAgeMs(brokerId: number, now: number): number | null {
    const at = this.#sessions.get(brokerId)?.heardAt ?? null
    return at === null ? null : now - at
  }

  /** Time that the session has gone without a sign of life. */
  silentMs(brokerId: number, now: number): number | null {
    const session = this.#sessions.get(brokerId)
    return session === undefined ? null : now - session.since
  }

  isLive(brokerId: number, now: number): boolean {
    const silent = this.silentMs(brokerId, now)
    return silent !== null && silent <= this.#timeoutMs
  }

  liveCount(now: number): number {
    let count = 0
    for (const { since } of this.#sessions.values()) if (now - since <= this.#timeoutMs) count += 1
    return count
  }

  /**
   * Returns the brokers that have been silent for too long. Called every `intervalMs`. A broker seen for the first
   * time (after an election, say) gets a full session from now.
   */
  expired(brokerIds: readonly number[], now: number, intervalMs: number): number[] {
    const stallMs = now - this.#checkedAt - intervalMs
    this.#checkedAt = now
    // A session never begins later than now: the pause took nothing from a broker that was heard after it.
    if (stallMs > intervalMs)
      for (const session of this.#sessions.values()) session.since = Math.min(session.since + stallMs, now)
    for (const brokerId of brokerIds) if (!this.#sessions.has(brokerId)) this.#begin(brokerId, now)
    return brokerIds.filter(brokerId => !this.isLive(brokerId, now))
  }
}
