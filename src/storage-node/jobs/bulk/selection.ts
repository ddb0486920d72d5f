import type { Phase } from 'dmq-wire/rest/job-phases'
import { hashOf } from '../log/job-keys.ts'
import type { IdHash } from '../rules/due-table.ts'
import type { DelayedPart, List, RowTest } from '../rules/table/status-table.ts'
import type { Move } from '../store/effects.ts'
import type { Store } from '../store/store.ts'

/** Up to so many jobs are found faster by their key than in a walk through all. */
const SMALL_KEY = 5_000
/** No row has this id. */
const GONE = ''

/** Rows of one list. `waitsForKey`: they could run but for their keys. */
export type Part = {
  readonly list: List | DelayedPart
  readonly isWanted?: RowTest
  readonly waitsForKey?: boolean
  /** True: its last row comes first. */
  readonly isReversed?: boolean
}

/** `movedTo`: the row that the job has now, if that is another. */
export type Selected = { readonly id: IdHash; readonly part: Part; readonly movedTo?: string | undefined }

/**
 * The ids of some rows at one moment. Whoever walks through it meets each of those jobs once, however they move between the lists.
 * It takes 16 bytes for each.
 */
export class Selection {
  readonly size: number
  readonly #parts: readonly { readonly part: Part; readonly ids: Float64Array }[]

  /** From the first half of the hash of a selected row to the row that its job has now, and back. */
  readonly #movedTo = new Map<number, string>()
  readonly #origins = new Map<string, number>()
  readonly #followed = new WeakSet<Move>()

  /** `key`: only the rows with this hash of their key. */
  constructor(store: Store, parts: readonly Part[], key?: number, max = Number.POSITIVE_INFINITY) {
    const { table } = store
    const { lanes } = store.keys
    const isWanted: RowTest = keyHash => key === undefined || keyHash === key
    const isSmallKey = key !== undefined && lanes !== null && (lanes.get(key)?.waiting ?? 0) <= SMALL_KEY
    let size = 0
    this.#parts = parts.map(part => {
      const own = part.isWanted
      const test: RowTest =
        own === undefined
          ? isWanted
          : (keyHash, sortKey, turn, offset) =>
              isWanted(keyHash, sortKey, turn, offset) && own(keyHash, sortKey, turn, offset)
      const ids =
        isSmallKey && (part.list === 'ready' || part.list === 'prioritized')
          ? table.idsOfKey(key, part.list, test, max - size)
          : part.isReversed
            ? reversed(table.idsIn(part.list, test, Number.POSITIVE_INFINITY), max - size)
            : table.idsIn(part.list, test, max - size)
      size += ids.length / 2
      return { part: { list: part.list, waitsForKey: part.waitsForKey === true }, ids }
    })
    this.size = size
  }

  /** To be called for each job that leaves its row for another, in their order. A second call with the same move does nothing. */
  follow(move: Move): void {
    if (this.#followed.has(move)) return
    this.#followed.add(move)
    // Whichever job has had that row, and has not left it, is gone.
    const [to] = hashOf('status', move.to)
    const gone = this.#origins.get(move.to) ?? (this.#movedTo.has(to) ? undefined : to)
    if (gone !== undefined) this.#movedTo.set(gone, GONE)
    this.#origins.delete(move.to)
    const [from] = hashOf('status', move.from)
    // A row whose first job has left has a newer one.
    const origin = this.#origins.get(move.from) ?? (this.#movedTo.has(from) ? undefined : from)
    if (origin === undefined) return
    this.#origins.delete(move.from)
    this.#origins.set(move.to, origin)
    this.#movedTo.set(origin, move.to)
  }

  at(index: number): Selected {
    let at = 2 * index
    for (const { part, ids } of this.#parts) {
      if (at < ids.length) return { id: [ids[at]!, ids[at + 1]!], part, movedTo: this.#movedTo.get(ids[at]!) }
      at -= ids.length
    }
    throw new RangeError(`a selection of ${this.size} jobs has none at ${index}`)
  }
}

/** Returns the last ids, the very last first. Each is two numbers. */
function reversed(ids: Float64Array, max: number): Float64Array {
  const length = Math.min(ids.length, 2 * max)
  return Float64Array.from({ length }, (_, i) => ids[ids.length - 2 - i + 2 * (i % 2)]!)
}

/** Returns the parts of the table that have the jobs of these phases, in the order in which a list shows them. */
export function partsOf(store: Store, phases: readonly Phase[]): Part[] {
  const has = (phase: Phase): boolean => phases.includes(phase)
  const parts: (Part | false)[] = [
    has('running') && { list: 'active' },
    ...runnableParts(store, has('available'), has('blocked')),
    has('blocked') && { list: 'blocked' },
    has('retrying') && { list: 'retrying' },
    has('scheduled') && { list: 'scheduled' },
    has('dead') && { list: 'failed' },
    has('completed') && { list: 'completed' },
  ]
  return parts.filter(part => part !== false)
}

/** To remove an available job makes the next one of its key available. So the key is asked now, and not when the job has its turn. */
function runnableParts({ keys: { lanes } }: Store, hasAvailable: boolean, hasBlocked: boolean): Part[] {
  const lists = ['ready', 'prioritized'] as const
  lanes?.wake()
  if (lanes === null || hasAvailable === hasBlocked) return hasAvailable ? lists.map(list => ({ list })) : []
  const isBlocked = lanes.blockedTest()
  const isWanted: RowTest = (keyHash, sortKey, turn) => isBlocked(keyHash, sortKey, turn) === hasBlocked
  return lists.map(list => ({ list, isWanted, waitsForKey: hasBlocked }))
}
