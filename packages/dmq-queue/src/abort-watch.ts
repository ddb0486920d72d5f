/** Tells of each item whose signal aborts. Thousands may share a signal, so each signal gets one listener. */
export class AbortWatch<Item> {
  readonly #aborted: (item: Item, reason: unknown) => void
  readonly #watched = new Map<AbortSignal, { readonly items: Set<Item>; readonly listener: () => void }>()

  constructor(aborted: (item: Item, reason: unknown) => void) {
    this.#aborted = aborted
  }

  add(signal: AbortSignal, item: Item): void {
    if (signal.aborted) return this.#aborted(item, signal.reason)
    const known = this.#watched.get(signal)
    if (known !== undefined) return void known.items.add(item)
    const items = new Set([item])
    const listener = (): void => {
      for (const one of items) this.#aborted(one, signal.reason)
    }
    this.#watched.set(signal, { items, listener })
    signal.addEventListener('abort', listener)
  }

  delete(signal: AbortSignal, item: Item): void {
    const known = this.#watched.get(signal)
    if (!known?.items.delete(item) || known.items.size > 0) return
    signal.removeEventListener('abort', known.listener)
    this.#watched.delete(signal)
  }
}
