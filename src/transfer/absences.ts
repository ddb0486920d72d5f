import { nameOf, type SourceTopic } from './ends.ts'

type Absence = { readonly since: number; readonly fault: string | null }

/** The partitions that the source cannot show, as when they have no leader. One becomes a fault when an election would long be over. */
export class Absences {
  readonly #timeoutMs: number
  readonly #isFollowing: boolean
  #all = new Map<string, Absence>()

  /** Only a copy that follows makes up for what it has missed. In any other a fault stays. */
  constructor(timeoutMs: number, isFollowing: boolean) {
    this.#timeoutMs = timeoutMs
    this.#isFollowing = isFollowing
  }

  /** Notes what the source has shown. `now`: monotonic milliseconds. */
  note(topics: readonly SourceTopic[], now: number): void {
    const before = this.#all
    this.#all = new Map(this.#isFollowing ? [] : before.entries().filter(([, { fault }]) => fault !== null))
    for (const { name: topic, partitions } of topics)
      for (const [partition, { away }] of partitions.entries()) {
        if (away === undefined) continue
        const name = nameOf({ topic, partition })
        const since = before.get(name)?.since ?? now
        const isOverdue = now - since >= this.#timeoutMs
        const fault = isOverdue ? `${name} is not copied: ${away} (tried for ${this.#timeoutMs} ms)` : null
        this.#all.set(name, { since, fault })
      }
  }

  /** True: the copy should look again before it goes on. One that follows does so in its next round. */
  get isAwaited(): boolean {
    return !this.#isFollowing && this.#all.values().some(({ fault }) => fault === null)
  }

  get faults(): string[] {
    return [...this.#all.values()].flatMap(({ fault }) => fault ?? [])
  }
}
