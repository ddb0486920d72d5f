import { type Quota, type QuotaLimit, QuotaTable } from '../../shared/metadata/quotas.ts'

/** Unused quota is saved for ten seconds, as with Kafka: a burst may use that much at once. */
const BURST_MS = 10_000
/**
 * Longest time that a client is held up at once. It is a second, as with Kafka, for the quota that counts each request:
 * members of groups must be heard (KIP-124).
 */
const HELD_MS_MAX: Readonly<Record<QuotaLimit, number>> = {
  consumer_byte_rate: 60_000,
  producer_byte_rate: 60_000,
  request_percentage: 1_000,
}
/** Number of accounts at which unused ones are first removed. After that they are removed each time that the number has doubled. */
const ACCOUNTS_MIN = 1_000

/** Usage of one request: bytes, and time of the event loop in percent of one second. */
export type Usage = Readonly<Partial<Record<QuotaLimit, number>>>

/** Counts what clients use, and says for how long to hold one that has used more than its quota. */
export class Throttle {
  #quotas: readonly Quota[] | undefined
  #table = new QuotaTable([])
  /**
   * The time at which the usage so far is within the limit again, for each limit and account. Milliseconds of the monotonic clock; a time in
   * the past means unused quota.
   */
  readonly #usedUntil = new Map<string, number>()
  #accountsMax = ACCOUNTS_MIN

  /** Counts one request. Returns for how many milliseconds its client is to be held; 0: it is within its quotas. */
  count(
    usage: Usage,
    { user, clientId }: { user: string; clientId: string },
    quotas: readonly Quota[],
    now: number,
  ): number {
    if (quotas !== this.#quotas) this.#take(quotas)
    let until = now
    for (const [name, used] of Object.entries(usage) as [QuotaLimit, number][]) {
      const allowance = this.#table.allowance(name, user, clientId)
      if (allowance === null) continue
      const lastsMs = (used / allowance.limit) * 1_000
      const usedUntil = this.#use(`${name} ${allowance.account}`, lastsMs, now)
      until = Math.max(until, Math.min(usedUntil, now + HELD_MS_MAX[name]))
    }
    return Math.ceil(until - now)
  }

  /** Takes new quotas. All accounts begin again: earlier usage was measured by limits that may have been far smaller. */
  #take(quotas: readonly Quota[]): void {
    this.#quotas = quotas
    this.#table = new QuotaTable(quotas)
    this.#usedUntil.clear()
  }

  #use(account: string, lastsMs: number, now: number): number {
    const until = Math.max(this.#usedUntil.get(account) ?? Number.NEGATIVE_INFINITY, now - BURST_MS) + lastsMs
    this.#usedUntil.set(account, until)
    if (this.#usedUntil.size > this.#accountsMax) this.#forget(now)
    return until
  }

  /** Removes unused accounts. Clients choose their ids, so the number of accounts has no other bound. */
  #forget(now: number): void {
    for (const [account, until] of this.#usedUntil)
      if (until <= now - BURST_MS) this.#usedUntil.delete(account)
    this.#accountsMax = Math.max(ACCOUNTS_MIN, 2 * this.#usedUntil.size)
  }
}
