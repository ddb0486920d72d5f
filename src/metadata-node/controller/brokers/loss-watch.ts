import type { Clock } from '../../../shared/io/clock.ts'
import type { HttpSender } from '../../../shared/io/http-client.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import { liveIncarnation } from './incarnation-probe.ts'

const PROBES_AT_ONCE = 16

type Parts = {
  readonly clock: Clock
  readonly http: HttpSender
  /** Returns the broker as it is in the image now. */
  readonly broker: (brokerId: number) => Broker | undefined
  /** Brokers that are not fenced. */
  readonly unfenced: () => number
  /** Returns whether the broker gave a sign of life after that moment. */
  readonly heardSince: (brokerId: number, time: number) => boolean
  /** Called when the process is gone. */
  readonly dead: (broker: Broker, reason: string) => void
  /** Called when so many brokers were lost at once that this node may be the one that is cut off. */
  readonly suspectsItself: (brokerIds: readonly number[]) => void
}

/** Losses within this time count as one event. */
const TOGETHER_MS = 30
/** Time for which a loss counts together with later ones. */
const MEMORY_MS = 1_000
/** Wait before a second probe: after a silent one, or by a new controller, which does not know whether an address was ever reachable. */
const SECOND_LOOK_MS = 1_500

/**
 * Tells dead processes from broken connections. A broker whose connection was lost and whose address now refuses, or answers
 * for another process, is dead at once, without waiting for its session to end. When most brokers are lost at the same moment
 * it is more likely the controller that is cut off: then only sessions count.
 */
export class LossWatch {
  readonly #parts: Parts
  readonly #lostAt = new Map<number, number>()
  readonly #unjudged = new Map<number, number>()
  #stopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  stop(): void {
    this.#stopped = true
  }

  /** The connection of this incarnation of a broker ended without a word. */
  lost(brokerId: number, brokerEpoch: number): void {
    this.#lostAt.set(brokerId, this.#parts.clock.monotonic())
    this.#unjudged.set(brokerId, brokerEpoch)
    if (this.#unjudged.size === 1) this.#parts.clock.timer(TOGETHER_MS, () => void this.#judge())
  }

  async #judge(): Promise<void> {
    const lost = Array.from(this.#unjudged, ([brokerId, epoch]) => ({
      brokerId,
      epoch,
      at: this.#lostAt.get(brokerId)!,
    }))
    this.#unjudged.clear()
    const now = this.#parts.clock.monotonic()
    // A broker that was heard again is there, and so is the way to it.
    for (const [brokerId, at] of this.#lostAt)
      if (now - at > MEMORY_MS || this.#parts.heardSince(brokerId, at)) this.#lostAt.delete(brokerId)
    if (this.#stopped) return
    if (this.#lostAt.size > 1 && this.#lostAt.size > this.#parts.unfenced() / 2)
      return this.#parts.suspectsItself([...this.#lostAt.keys()])
    await Promise.all(lost.map(({ brokerId, epoch, at }) => this.#look(brokerId, epoch, at, 2)))
  }

  async #look(brokerId: number, brokerEpoch: number, since: number, looksMax = 1): Promise<void> {
    if (this.#stopped) return
    const broker = this.#parts.broker(brokerId)
    if (broker?.brokerEpoch !== brokerEpoch || this.#parts.heardSince(brokerId, since)) return
    const found = await liveIncarnation(this.#parts.http, broker)
    // A process that is still ending resets the probe, and refuses only the next one.
    if (found === 'silent' && looksMax > 1 && !this.#stopped)
      this.#parts.clock.timer(
        SECOND_LOOK_MS,
        () => void this.#look(brokerId, brokerEpoch, since, looksMax - 1),
      )
    const reason = whyDead(broker, found)
    const isStill = this.#parts.broker(brokerId)?.brokerEpoch === brokerEpoch
    if (reason !== null && isStill && !this.#stopped) this.#parts.dead(broker, reason)
  }

  /**
   * Looks at every broker, as a new controller does, to find those that died together with the controller before. A
   * refused connection counts only when the broker gives no sign of life by itself either. A silent broker may just be
   * slow, or about to end.
   */
  async lookAtAll(brokers: readonly Broker[]): Promise<void> {
    const began = this.#parts.clock.monotonic()
    const gone: Broker[] = []
    const silent: Broker[] = []
    for (let i = 0; i < brokers.length && !this.#stopped; i += PROBES_AT_ONCE) {
      const some = brokers.slice(i, i + PROBES_AT_ONCE)
      const found = await Promise.all(some.map(broker => liveIncarnation(this.#parts.http, broker)))
      gone.push(...some.filter((broker, j) => whyDead(broker, found[j]!) !== null))
      silent.push(...some.filter((_, j) => found[j] === 'silent'))
    }

    if (this.#stopped) return
    if (gone.length > 1 && gone.length > brokers.length / 2)
      return this.#parts.suspectsItself(gone.map(({ brokerId }) => brokerId))

    this.#parts.clock.timer(SECOND_LOOK_MS, () => {
      for (const { brokerId, brokerEpoch } of [...gone, ...silent])
        void this.#look(brokerId, brokerEpoch, began)
    })
  }
}

/** `found`: the result of the probe of the broker's address. Null: nothing proves that the process is gone. */
function whyDead({ host, port, incarnationId }: Broker, found: string): string | null {
  if (found === 'gone') return `its process is gone: ${host}:${port} refuses connections`
  if (found === 'silent' || found === incarnationId) return null
  return `another process answers at ${host}:${port}`
}
