import type { Chance } from '../../harness/chance.ts'
import type { BrokerWorld } from '../brokers/world.ts'
import type { ClientCoverage } from './counters.ts'
import { CLIENT } from './kafka-client.ts'
import type { ClientPlan } from './plan.ts'
import type { Seat } from './seat.ts'

const FAULTS = {
  kill: 'clientsKilled',
  silence: 'clientsSilenced',
  replace: 'clientsReplaced',
  delay: 'requestsDelayed',
} as const
const KINDS = ['kill', 'silence', 'replace', 'delay'] as const

const DELAYS_MS = [100, 1_000, 4_000]

export type ClientNemesisParts = {
  readonly world: BrokerWorld
  readonly chance: Chance
  readonly plan: ClientPlan
  readonly coverage: ClientCoverage
  readonly seats: readonly Seat[]
}

/** Kills members of groups, has them fall silent, and delays the requests of clients. */
export class ClientNemesis {
  readonly #parts: ClientNemesisParts
  stopped = false

  constructor(parts: ClientNemesisParts) {
    this.#parts = parts
  }

  start(): void {
    const { world, chance, plan, seats } = this.#parts
    world.cluster.timeline.after(chance.exponential(plan.faultEveryMs), () => {
      if (this.stopped) return
      this.#strike(chance.pick(seats))
      this.start()
    })
  }

  #strike(seat: Seat): void {
    const { chance, plan, coverage } = this.#parts
    const silentMs = chance.exponential(plan.silentMs)
    const kind = chance.pick(KINDS)
    coverage.add(FAULTS[kind])
    if (kind === 'kill') seat.kill()
    else if (kind === 'silence') seat.silence(silentMs)
    else if (kind === 'replace') seat.replaceSilent(silentMs)
    else this.#delay(silentMs)
  }

  /** Delays requests to one broker. They overtake each other, and may arrive long after their clients have given them up. */
  #delay(ms: number): void {
    const { world, chance } = this.#parts
    const { links } = world.wire
    const { id } = chance.pick(world.machines)
    links.slow(CLIENT, id, chance.pick(DELAYS_MS))
    world.cluster.timeline.after(ms, () => links.slow(CLIENT, id, 0))
  }
}
