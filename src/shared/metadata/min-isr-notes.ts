import { counted } from 'dmq-wire/base/counted'
import { MIN_INSYNC, type MinIsrChange } from './min-isr.ts'

/** Says for people which partitions get another minimum with their new replicas: one sentence for all that change alike. */
export class MinIsrNotes {
  readonly #groups = new Map<
    string,
    { readonly first: string; readonly change: MinIsrChange; count: number }
  >()

  /** `name`: of the partition, such as `orders-3`. */
  add(name: string, change: MinIsrChange | null): void {
    if (change === null) return
    const key = `${change.from} ${change.to}`
    const group = this.#groups.get(key) ?? { first: name, change, count: 0 }
    group.count += 1
    this.#groups.set(key, group)
  }

  texts(): string[] {
    return Array.from(this.#groups.values(), ({ first, change: { from, to }, count }) => {
      const names = count === 1 ? first : `${first} and ${counted(count - 1, 'more partition')}`
      return `with the new replicas, ${MIN_INSYNC} of ${names} ${to > from ? 'rises' : 'falls'} from ${from} to ${to}`
    })
  }
}
