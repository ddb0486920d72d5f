import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import type { IdHash } from '../../queues/due-table.ts'
import { NO_KEY } from '../../queues/keys/lane.ts'
import type { DelayedPart, List, RowTest } from '../../queues/table/status-table.ts'
import { hasMark, MARKS } from '../../queues/table/turn.ts'
import type { Move } from '../job-store/effects.ts'
import { areKeysKnown } from '../job-store/older-rows.ts'
import type { Store } from '../job-store/store.ts'
import { hashOf } from '../schedule/tracked-keys.ts'

/** Up to so many jobs are found faster by their key than in a walk through all. */
const SMALL_KEY = 5_000

/** Rows of one list. `waitsForKey`: they could run but for their keys. */
export type Part = {
  readonly list: List | DelayedPart
  readonly isWanted?: RowTest
  readonly waitsForKey?: boolean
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

  /** `since`: only the rows that were written from this offset on. */
  constructor(
    store: Store,
    parts: readonly Part[],
    { keyHash: key, since }: { readonly keyHash: number | undefined; readonly since: number | undefined },
    max = Number.POSITIVE_INFINITY,
  ) {
    const { table } = store
    const { lanes } = store.keys
    const isWanted = keyTestOf(store, key, since)
    const isSmallKey =
      key !== undefined &&
      lanes !== null &&
      (areKeysKnown(store) || !lanes.get(NO_KEY)?.waiting) &&
      (lanes.get(key)?.waiting ?? 0) <= SMALL_KEY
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

/** Returns a test for the rows that were written since an offset, which passes over most jobs with other keys. */
function keyTestOf(store: Store, wanted: number | undefined, since = 0): RowTest {
  // Release 0.6 has stored rows without the hashes of their keys.
  const alsoWanted = areKeysKnown(store) ? wanted : 0
  return (keyHash, _sortKey, _turn, offset) =>
    offset >= since && (wanted === undefined || keyHash === wanted || keyHash === alsoWanted)
}

/** `hasQueued`: with the jobs whose records lie in the topic. `hasLettered`: with the dead jobs that the dead-letter queue has. */
export type Meant = {
  readonly phases: readonly Phase[]
  readonly hasQueued: boolean
  readonly hasLettered: boolean
  readonly lettersSince?: number | undefined
}

/** Returns the parts of the table that have the jobs of these phases, in the order in which a list shows them. */
export function partsOf(store: Store, meant: Meant): Part[] {
  const { phases, hasQueued } = meant
  const has = (phase: Phase): boolean => phases.includes(phase)
  const isDirect: RowTest = (_keyHash, _sortKey, turn) => hasMark(turn, MARKS.direct)
  // Where keys matter, a job waits for its retry in the topic.
  const isInTopic = hasQueued && (has('available') || has('blocked') || has('retrying'))
  const parts: (Part | false)[] = [
    has('running') && { list: 'active', ...(!hasQueued && { isWanted: isDirect }) },
    isInTopic && { list: 'waiting' },
    isInTopic && { list: 'offered' },
    ...runnableParts(store, has('available'), has('blocked')),
    has('blocked') && { list: 'blocked' },
    has('retrying') && { list: 'retrying' },
    has('scheduled') && { list: 'scheduled' },
    has('dead') && deadPart(store, meant),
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

function deadPart(store: Store, { hasLettered, lettersSince = 0 }: Meant): Part {
  if (hasLettered || !store.countsByLetters) return { list: 'failed' }
  return {
    list: 'failed',
    isWanted: (_keyHash, failedAt, turn) =>
      failedAt < lettersSince || hasMark(turn, MARKS.noDeadLetter | MARKS.letterDue),
  }
}
