import type { ProducerIdBlock } from '../../shared/protocol/rest/producer-id-schemas.ts'

/** The next block is asked for when so few ids are left. */
const RESERVE = 500

/** Gives each idempotent producer an id of its own, from blocks that the controller gives out. */
export class ProducerIds {
  readonly #allocate: () => Promise<ProducerIdBlock | null>
  #blocks: { first: number; count: number }[] = []
  #left = 0
  #allocating: Promise<boolean> | null = null

  /** `allocate` resolves with null when the controller gives none now. */
  constructor(allocate: () => Promise<ProducerIdBlock | null>) {
    this.#allocate = allocate
  }

  /** Asks for a block before it is needed, so that producers can start while there is no controller. */
  stockUp(): void {
    if (this.#left < RESERVE) this.#allocating ??= this.#fill()
  }

  /** Returns a new id. Null: there is none now; the producer asks again. */
  async next(): Promise<number | null> {
    this.stockUp()
    // More producers may wait than a block has ids.
    while (this.#left === 0) {
      this.stockUp()
      if (!(await this.#allocating)) return null
    }
    const block = this.#blocks[0]!
    this.#left -= 1
    if (--block.count === 0) this.#blocks.shift()
    return block.first++
  }

  /** Resolves with whether the controller gave a block. */
  async #fill(): Promise<boolean> {
    const block = await this.#allocate().catch(() => null)
    this.#allocating = null
    if (block === null) return false
    this.#blocks.push({ first: block.first, count: block.count })
    this.#left = this.#blocks.reduce((sum, { count }) => sum + count, 0)
    return true
  }
}
