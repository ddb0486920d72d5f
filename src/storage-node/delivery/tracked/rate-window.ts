import { WINDOW_NOTES } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { RateWindow } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Store } from './store.ts'
import type { StoredNote, Transaction } from './transaction.ts'

/** Counts a job that begins. Resolves with 0, or with the time for which it must not, since its window is full. */
export async function enterWindow(transaction: Transaction, given: RateWindow): Promise<number> {
  const { now, store } = transaction
  const rule = store.rowOf('note', WINDOW_NOTES.rule) && (await transaction.note(WINDOW_NOTES.rule))
  const { max, ms = 0 } = rule === undefined ? given : ruleIn(rule.value)
  if (max === undefined) return 0
  const open = await transaction.note(WINDOW_NOTES.count)
  const count = Number(open?.value) || 0
  const expiresAt = open?.expiresAt ?? now + ms
  if (count >= max) return Math.max(1, Math.ceil(expiresAt - now))
  for (const name of count + 1 < max ? [WINDOW_NOTES.count] : [WINDOW_NOTES.count, WINDOW_NOTES.full])
    transaction.setNote(name, { name, value: `${count + 1}`, expiresAt, sortKey: null })
  return 0
}

/** Resolves with the end of the window, if no more jobs may begin in it. */
export async function fullUntil(store: Store): Promise<number | null> {
  const noteOf = (name: string) => store.valueAt<StoredNote>(store.rowOf('note', name))
  const open = await noteOf(WINDOW_NOTES.count)
  if (open?.expiresAt == null || open.expiresAt <= store.schedule.now) return null
  // A client holds the queue with a count that is above every limit.
  const isHeld = Number(open.value) >= Number.MAX_SAFE_INTEGER
  return isHeld || (await noteOf(WINDOW_NOTES.full))?.expiresAt === open.expiresAt ? open.expiresAt : null
}

/** A client may store any text. */
function ruleIn(text: string): RateWindow {
  try {
    const { max, ms } = JSON.parse(text)
    return Number.isSafeInteger(max) && Number.isSafeInteger(ms) ? { max, ms } : {}
  } catch {
    return {}
  }
}
