import type { HttpSender } from '../../../shared/io/http-client.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import { liveIncarnation } from './incarnation-probe.ts'

type Check = { readonly brokerEpoch: number; isAsking: boolean; hasFailed: boolean; reachedAt: number | null }

/**
 * Finds out whether the name of a broker leads to its present process. A pod that has restarted has another address, and DNS
 * may keep the old one for long. The broker itself does not notice: it opens all its connections. But no client finds it.
 */
export class NameChecks {
  readonly #http: HttpSender
  readonly #now: () => number
  readonly #checks = new Map<number, Check>()

  constructor(http: HttpSender, now: () => number) {
    this.#http = http
    this.#now = now
  }

  /** Returns since when the name is known to lead there: 0 if it did at the first try. Null: not yet; it is being tried. */
  reachedSince(broker: Broker): number | null {
    const { brokerId, brokerEpoch, incarnationId } = broker
    // A plain client of the REST API has no process that could be asked.
    if (incarnationId === null) return 0
    if (this.#checks.get(brokerId)?.brokerEpoch !== brokerEpoch)
      this.#checks.set(brokerId, { brokerEpoch, isAsking: false, hasFailed: false, reachedAt: null })
    const check = this.#checks.get(brokerId)!
    if (check.reachedAt === null && !check.isAsking) void this.#ask(broker, check)
    return check.reachedAt
  }

  async #ask(broker: Broker, check: Check): Promise<void> {
    check.isAsking = true
    if ((await liveIncarnation(this.#http, broker)) !== broker.incarnationId) check.hasFailed = true
    else check.reachedAt = check.hasFailed ? this.#now() : 0
    check.isAsking = false
  }
}
