// Each event that a job has published is a row of its own, from the commit that completes the job until the
// event has been written to its topic. So removing the job does not lose its events.

import type { CheckedEvent } from 'dmq-wire/rest/durable-schemas'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { KeyAndValue } from '../../../../shared/protocol/kafka/records.ts'
import { hashOf } from '../../log/job-keys.ts'
import type { Row, StatusTable } from '../../rules/table/status-table.ts'
import { turnOf } from '../../rules/table/turn.ts'
import type { Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'

/** Outbox rows are sorted by this hash, and then by the order in which they were published. */
function hashOfTopic(topic: string): number {
  return hashOf('outboxBatches', topic)[0]
}

export function countEventsFor(table: StatusTable, topicHash: number): number {
  return table.countUpTo('outbox', topicHash) - table.countUpTo('outbox', topicHash - 1)
}

/** Returns the rows of up to `max` events for a topic, oldest first. */
export function eventRowsFor(table: StatusTable, topicHash: number, max: number): Row[] {
  const first = table.countUpTo('outbox', topicHash - 1)
  return table.slice('outbox', first, first + Math.min(max, countEventsFor(table, topicHash)))
}

export function topicHashesIn(table: StatusTable): number[] {
  const hashes: number[] = []
  for (let rank = 0; rank < table.count('outbox'); rank = table.countUpTo('outbox', hashes.at(-1)!))
    hashes.push(table.slice('outbox', rank, rank + 1)[0]!.sortKey)
  return hashes
}

/**
 * While this returns false, new events are stored without a capacity check. Jobs must be able to complete on
 * a full node, or the node would never regain capacity.
 */
export function isBackedUp({ table, spareRows }: Store): boolean {
  return table.count('outbox') > spareRows
}

/** Returns why these events cannot be stored now, or null if they can. */
export function outboxFault({ store, newRows }: Transaction, events: readonly CheckedEvent[]): string | null {
  if (!isBackedUp(store) || store.capacity() >= newRows + events.length) return null
  const full = events.find(({ topic }) => countEventsFor(store.table, hashOfTopic(topic)) > store.spareRows)
  return full === undefined
    ? null
    : `its node has no room for its events, since earlier ones for ${full.topic} are not written yet`
}

export function addToOutbox(transaction: Transaction, events: readonly CheckedEvent[]): void {
  transaction.newRows += events.length
  for (const event of events) {
    const sequence = transaction.count('lastTurn')
    const sortKey = hashOfTopic(event.topic)
    transaction.setRow('outboxEvent', sequence, event, { list: 'outbox', sortKey, turn: turnOf(sequence) })
    transaction.effects.add('published', sortKey)
  }
}

export function recordOfEvent({ key, value, headers }: CheckedEvent): KeyAndValue {
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: headers.map(header => ({ name: header.name, value: bytesOf(header.value) })),
  }
}
