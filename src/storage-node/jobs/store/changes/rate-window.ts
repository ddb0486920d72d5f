import { WINDOW_NOTES } from 'dmq-wire/rest/status-limits'
import type { RateWindow } from 'dmq-wire/rest/take-schemas'
import type { Status } from '../../rules/status.ts'
import type { Store } from '../store.ts'
import type { StoredNote, Transaction } from '../transaction.ts'

/**
 * `heldMs` is set if the rate limit window is full, and says how long the job must wait. `windowEnd` is the
 * end of the window in which the job was counted.
 */
export type Entry = { readonly heldMs?: number; readonly windowEnd?: number }

export function hasWindow(store: Store, given: RateWindow): boolean {
  return given.max !== undefined || store.rowOf('note', WINDOW_NOTES.rule) !== undefined
}

/**
 * Counts a starting job against the rate limit. As on Redis, a parent that only runs in order to fail waits
 * for the window, but is not counted.
 */
export function enterWindow(transaction: Transaction, given: RateWindow, { children }: Status): Entry {
  const { now, store } = transaction
  const rule = store.rowOf('note', WINDOW_NOTES.rule) && transaction.note(WINDOW_NOTES.rule)
  const { max, ms = 0 } = rule === undefined ? given : ruleIn(rule.value)
  if (max === undefined) return {}
  const open = transaction.note(WINDOW_NOTES.count)
  const count = Number(open?.value) || 0
  const expiresAt = open?.expiresAt ?? now + ms
  if (count < max && children?.failure !== undefined) return {}
  if (count + 1 >= max) store.lastFullWindow = { max, ms, end: expiresAt }
  if (count >= max) return { heldMs: Math.max(1, Math.ceil(expiresAt - now)) }
  for (const name of count + 1 < max ? [WINDOW_NOTES.count] : [WINDOW_NOTES.count, WINDOW_NOTES.full])
    transaction.setNote(name, { name, value: `${count + 1}`, expiresAt, sortKey: null })
  return { windowEnd: expiresAt }
}

/** Undoes the count for a job that never reached a handler, if its window is still open. */
export function leaveWindow(transaction: Transaction, windowEnd: number): void {
  const open = transaction.note(WINDOW_NOTES.count)
  const count = Number(open?.value)
  if (open?.expiresAt !== windowEnd || !(count > 0) || isHold(open)) return
  transaction.setNote(open.name, { ...open, value: `${count - 1}` })
  if (transaction.note(WINDOW_NOTES.full) !== undefined) transaction.setNote(WINDOW_NOTES.full, null)
}

/** A client rate-limits the queue manually by storing a count that is above every limit. */
function isHold({ value }: StoredNote): boolean {
  return Number(value) >= Number.MAX_SAFE_INTEGER
}

/** Resolves with the end of the current window if no more jobs may start in it, and with null otherwise. */
export async function fullUntil(store: Store): Promise<number | null> {
  const noteOf = (name: string) => store.valueAt<StoredNote>(store.rowOf('note', name))
  const open = await noteOf(WINDOW_NOTES.count)
  if (open?.expiresAt == null || open.expiresAt <= store.queueLog.now) return null
  return isHold(open) || (await noteOf(WINDOW_NOTES.full))?.expiresAt === open.expiresAt
    ? open.expiresAt
    : null
}

/**
 * Resolves with the limit if workers have filled the last window, and are on pace to fill the current one.
 */
export async function reachedMaxOf(store: Store): Promise<number | undefined> {
  if (store.lastFullWindow === null) return undefined
  const { max, ms, end } = store.lastFullWindow
  const { now } = store.queueLog
  const open = await store.valueAt<StoredNote>(store.rowOf('note', WINDOW_NOTES.count))
  const count = (open?.expiresAt ?? 0) > now ? Number(open!.value) : 0
  return count >= (now < end ? max : Math.floor((max * (now - end)) / ms)) ? max : undefined
}

/** Parses the stored rate limit. A client may store any text there, so an invalid one means no limit. */
function ruleIn(text: string): RateWindow {
  try {
    const { max, ms } = JSON.parse(text)
    return Number.isSafeInteger(max) && Number.isSafeInteger(ms) ? { max, ms } : {}
  } catch {
    return {}
  }
}
