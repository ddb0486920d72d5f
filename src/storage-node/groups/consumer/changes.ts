import type { ConsumerDetails, Holding } from './consumer-member.ts'
import type { Partitions } from './partitions.ts'

/** The new state of a part of a group, which is to be stored. Null: the part is gone. */
export type Change =
  | { readonly part: 'group'; readonly memberId: ''; readonly value: { readonly epoch: number } | null }
  | { readonly part: 'member'; readonly memberId: string; readonly value: ConsumerDetails | null }
  | { readonly part: 'target'; readonly memberId: string; readonly value: Partitions | null }
  | { readonly part: 'holding'; readonly memberId: string; readonly value: Holding | null }

/** Changes of a group that are not stored yet. */
export class Changes {
  readonly #parts = new Map<string, Change>()

  add(change: Change): void {
    this.#parts.set(keyOf(change), change)
  }

  take(): readonly Change[] {
    const all = [...this.#parts.values()]
    this.#parts.clear()
    return all
  }

  /** Takes back changes that could not be stored now: they are stored with the next ones. */
  giveBack(changes: readonly Change[]): void {
    for (const change of changes) if (!this.#parts.has(keyOf(change))) this.add(change)
  }
}

function keyOf({ part, memberId }: Change): string {
  return `${part} ${memberId}`
}
