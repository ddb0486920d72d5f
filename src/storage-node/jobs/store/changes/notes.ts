// Stores what clients keep in a queue besides jobs: notes, which are named texts, and custom events.

import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { hasKind } from '../../log/job-keys.ts'
import type { CapacityCheck } from '../capacity.ts'
import { pageOf } from '../reads/views.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'
import { fieldsError } from './steps.ts'

export function note(
  transaction: Transaction,
  { name, value, forMs, sortKey }: ChangeOf<'note'>,
  takeRows: CapacityCheck,
): ChangeResult {
  const refused =
    value === null ? null : takeRows(Number(transaction.store.rowOf('note', name) === undefined))
  if (refused !== null) return refused
  const expiresAt = forMs === undefined || sortKey !== undefined ? null : transaction.now + forMs
  transaction.setNote(name, value === null ? null : { name, value, expiresAt, sortKey: sortKey ?? null })
  return {}
}

export function publish(
  transaction: Transaction,
  { event, fields = {} }: ChangeOf<'publish'>,
  takeRows: CapacityCheck,
): ChangeResult {
  const refused = fieldsError('event', fields) ?? takeRows(0)
  if (refused !== null) return refused
  const index = transaction.emit({ event, fields })
  return { cursor: `${transaction.counters.lastEvents + 1}-${index}` }
}

export async function removeNotes(
  transaction: OpenTransaction,
  { from = 0 }: ChangeOf<'removeNotes'>,
): Promise<ChangeResult> {
  const { store } = transaction
  const lists = ['notes', 'sortedNotes'] as const
  const total = store.table.count('notes') + store.table.count('sortedNotes')
  const [first, second] = lists
  const head = pageOf(store.table, first, { from, limit: STATUS_LIMITS.page })
  const rest = {
    from: Math.max(0, from - store.table.count(first)),
    limit: STATUS_LIMITS.page - head.length,
  }
  const rows = [...head, ...pageOf(store.table, second, rest)]
  let seen = from
  let passed = from
  for (const row of rows) {
    if (seen > from && transaction.isHalfFull) break
    seen += 1
    // The same list also contains other rows, such as the last request of each client.
    const record = await store.recordAt(row.offset)
    if (record !== null && hasKind(record, 'note')) transaction.deleteRowOf(record)
    else passed += 1
  }
  return { count: Math.max(0, total - seen), passed }
}
