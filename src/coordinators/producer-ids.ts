import type { ProducerIdBlock } from '../protocol/rest/producer-id-schemas.ts'

/** Gives each idempotent producer an id of its own, from blocks that the controller gives out. */
export class ProducerIds {
  readonly #allocate: () => Promise<ProducerIdBlock | null>
  #next = 0
  #left = 0
  #allocating: Promise<void> | null = null

  /** `allocate` resolves with null when the controller gives none now. */
  constructor(allocate: () => Promise<ProducerIdBlock | null>) {
    this.#allocate = allocate
  }

  /** Returns a new id. Null: there is none now; the producer asks again. */
  async next(): Promise<number | null> {
    if (this.#left === 0) {
      this.#allocating ??= this.#fill()
      await this.#allocating
    }
    if (this.#left === 0) return null
    this.#left -= 1
    return this.#next++
  }

  async #fill(): Promise<void> {
    const block = await this.#allocate().catch(() => null)
    this.#allocating = null
    if (block === null) return
    this.#next = block.first
    this.#left = block.count
  }
}
