// Counts finished jobs per minute, for BullMQ's metrics. The current minute is stored with the queue's
// counters, and the earlier minutes are stored in a separate row.

import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { ReadAnswer } from 'dmq-wire/rest/job-read-schemas'
import { minutesAfter } from '../../rules/minutes.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'

type List = 'completed' | 'failed'

export function countInMinute(
  transaction: Transaction,
  list: List,
  { at, points: pointsMax }: NonNullable<ChangeOf<'end'>['metrics']>,
): void {
  const before = transaction.counters.minutes?.[list]
  // After a large result the row may not fit into the batch. In that case the job counts for the current
  // minute, and a later job closes that minute.
  const { minutes, ended } = minutesAfter(
    before,
    transaction.isHalfFull ? (before?.minuteAt ?? at) : at,
    pointsMax,
  )
  if (ended.length > 0) {
    const earlier = transaction.row<number[]>('minutes', list) ?? []
    const points = [...ended, ...earlier].slice(0, pointsMax)
    while (JSON.stringify(points).length > transaction.store.batchBytesMax / 4)
      points.length = Math.floor(0.9 * points.length)
    transaction.setRow('minutes', list, points, { list: 'counters', sortKey: 2 })
  }
  transaction.counters = {
    ...transaction.counters,
    minutes: { ...transaction.counters.minutes, [list]: minutes },
  }
}

export function forgetMinutes(transaction: Transaction): void {
  if (transaction.counters.minutes === undefined) return
  for (const list of ['completed', 'failed']) transaction.deleteRow('minutes', list)
  transaction.counters = { ...transaction.counters, minutes: undefined }
}

export async function minutesOf(store: Store, list: List): Promise<ReadAnswer['metrics']> {
  const minutes = (await store.counters()).minutes?.[list]
  return (
    minutes && { ...minutes, points: (await store.valueAt<number[]>(store.rowOf('minutes', list))) ?? [] }
  )
}
