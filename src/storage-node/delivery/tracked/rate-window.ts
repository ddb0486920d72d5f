import { WINDOW_NOTES } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { RateWindow } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Transaction } from './transaction.ts'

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
  transaction.setNote(WINDOW_NOTES.count, {
    name: WINDOW_NOTES.count,
    value: `${count + 1}`,
    expiresAt,
    sortKey: null,
  })
  return 0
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
