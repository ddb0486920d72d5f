import type { LogState } from '../log-state.ts'

/** Shorter lists are written whole. */
const ITEMS_MIN = 8

/** Stands for the items that the list had in the checkpoint before, from one index up to another. */
type Same = [from: number, to: number]

/** The items of a log's long lists as JSON, by the name of the list. */
export type SavedLists = ReadonlyMap<string, readonly string[]>

type Lists = Record<string, unknown>
const OF_LOG = ['segments', 'epochs', 'tombstones']
const OF_TRANSACTIONS = ['ended', 'pages']

/** Returns the state of a log with runs of unchanged items left out of its long lists, and these lists for the next time. */
export function withoutSame(
  state: LogState,
  before: SavedLists | undefined,
): { changes: object; lists: SavedLists } {
  const lists = new Map<string, readonly string[]>()
  const changes = eachList(state, (name, items) => {
    if (items.length < ITEMS_MIN) return items
    const texts = items.map(item => JSON.stringify(item))
    lists.set(name, texts)
    const indexes = new Map(before?.get(name)?.map((text, i) => [text, i]))
    const short: unknown[] = []
    for (const [i, text] of texts.entries()) {
      const index = indexes.get(text)
      const last = short.at(-1)
      if (index === undefined) short.push(items[i])
      else if (isSame(last) && last[1] === index) last[1] += 1
      else short.push([index, index + 1])
    }
    return short
  })
  return { changes, lists }
}

/** Undoes {@link withoutSame}. */
export function withSame(changes: LogState, before: LogState | undefined): LogState {
  const old = { ...before, ...before?.transactions } as Lists
  return eachList(changes, (name, items) =>
    items.flatMap(item => (isSame(item) ? (old[name] as unknown[]).slice(...item) : [item])),
  )
}

/** The items themselves are objects. */
function isSame(item: unknown): item is Same {
  return Array.isArray(item)
}

function eachList(
  state: LogState,
  change: (name: string, items: readonly unknown[]) => readonly unknown[],
): LogState {
  const changed = (holder: object, names: readonly string[]): object => {
    const copy: Lists = { ...holder }
    for (const name of names) if (copy[name] !== undefined) copy[name] = change(name, copy[name] as unknown[])
    return copy
  }
  const { transactions } = state
  const inner = transactions === undefined ? {} : { transactions: changed(transactions, OF_TRANSACTIONS) }
  return { ...changed(state, OF_LOG), ...inner } as LogState
}
