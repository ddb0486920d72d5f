import type { Chance } from '../../harness/chance.ts'
import type { Timeline } from '../world/timeline.ts'
import type { KafkaClient } from './kafka-client.ts'
import type { Membership } from './membership.ts'

export type SeatParts = {
  readonly timeline: Timeline
  readonly chance: Chance
  readonly newClient: () => KafkaClient
  /** Starts the work of a process, and returns its membership in the group. */
  readonly work: (client: KafkaClient) => Membership
  /** Mean time until another process takes the place of one that is gone. */
  readonly absentMs: number
}

/** The place of one client in a group, for the whole run. When its process is gone, another one comes. */
export class Seat {
  readonly #parts: SeatParts
  #client: KafkaClient | null = null
  member: Membership | null = null

  constructor(parts: SeatParts) {
    this.#parts = parts
  }

  start(): void {
    const client = this.#parts.newClient()
    client.life.onEnd(() => {
      if (this.#client === client) this.#startLater()
    })
    this.#client = client
    this.member = this.#parts.work(client)
  }

  #startLater(): void {
    const { timeline, chance, absentMs } = this.#parts
    this.member = null
    timeline.after(chance.exponential(absentMs), () => this.start())
  }

  kill(): void {
    this.#client?.life.end()
  }

  /** Silences the process. Later it goes on as if nothing had happened. */
  silence(ms: number): void {
    this.#client?.pause(ms)
  }

  /** Silences the process, and starts another one in its place at once. The old one goes on later, and is ended some time after that. */
  replaceSilent(ms: number): void {
    const { timeline, chance, absentMs } = this.#parts
    const before = this.#client
    this.silence(ms)
    if (this.member !== null) this.start()
    timeline.after(ms + chance.exponential(absentMs), () => before?.life.end())
  }
}
