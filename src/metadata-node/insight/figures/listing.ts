export type Value = string | number | null
export type Paging = { readonly descending?: boolean; readonly skip?: number; readonly limit?: number }

const LIMIT = 100
/** Open consoles ask at the same moment, and one turn of the event loop has a step of each. */
const ITEMS_PER_STEP = 1_000

/**
 * Returns a page of the items that have a value, sorted by it; undefined leaves an item out. Unknown values come last, and equal ones keep
 * their order. Only the items up to the end of the page are ever sorted together, so each step is short with any number of items.
 */
export function* sortedPage<T>(
  items: readonly T[],
  keyOf: (item: T) => Value | undefined,
  { descending = false, skip = 0, limit = LIMIT }: Paging,
): Generator<void, { readonly total: number; readonly page: T[] }> {
  const compare = ({ value: a }: { value: Value }, { value: b }: { value: Value }): number => {
    if (a === b) return 0
    if (a === null || b === null) return a === null ? 1 : -1
    return a < b === descending ? 1 : -1
  }
  const best: { item: T; value: Value }[] = []
  let total = 0
  for (let first = 0; first < items.length; first += ITEMS_PER_STEP) {
    if (first > 0) yield
    for (const item of items.slice(first, first + ITEMS_PER_STEP)) {
      const value = keyOf(item)
      if (value === undefined) continue
      best.push({ item, value })
      total += 1
    }
    best.sort(compare).splice(skip + limit)
  }
  return { total, page: best.slice(skip).map(({ item }) => item) }
}
