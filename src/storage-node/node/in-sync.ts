import { counted } from 'dmq-wire/base/counted'
import type { Image } from '../../shared/metadata/image.ts'
import type { Replication } from '../../shared/metadata/replication.ts'

const NAMED_MAX = 5

/**
 * Tells whether a node has been in the ISR of each of its partitions since it started. Then the next node may be
 * stopped. It asks only about this node, and never takes a yes back: otherwise trouble elsewhere would make all nodes
 * unready together.
 */
export class InSync {
  readonly #brokerId: number
  /** Partitions in whose ISR it was not seen yet, as `topic-3`; null: all. */
  #awaited: ReadonlySet<string> | null = null

  constructor(brokerId: number) {
    this.#brokerId = brokerId
  }

  get isReached(): boolean {
    return this.#awaited?.size === 0
  }

  /** Returns why not; null: it has. `image` must have the registration of this process. */
  fault(image: Image): string | null {
    if (this.isReached) return null
    const names = image
      .rowsWithReplicaOn(this.#brokerId)
      .filter(row => this.#lacks(image.partition(row)))
      .map(row => image.named(row))
      .map(({ topic, partition }) => `${topic}-${partition}`)
      .filter(name => this.#awaited?.has(name) ?? true)
    this.#awaited = new Set(names)
    if (names.length === 0) return null
    const more = names.length > NAMED_MAX ? ', ...' : ''
    return `not in sync yet in ${counted(names.length, 'partition')}: ${names.slice(0, NAMED_MAX).join(', ')}${more}`
  }

  /** Without a leader there is nobody to catch up with. A replica that a move adds protects nothing yet. */
  #lacks({ replicas, isr, leader, reassignment }: Replication): boolean {
    const own = 1 << replicas.indexOf(this.#brokerId)
    return leader !== null && ((isr | (reassignment?.adding ?? 0)) & own) === 0
  }
}
