// Older releases have stored the ids of unique jobs as *markers*, and the repeating jobs of all queues on a topic in the queue log of that topic.
// Markers become reserved ids, and each further queue fetches its records into its own log.

import { DmqError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsMigration } from '../../../shared/metadata/old-queues.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { isSwitched, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { contentBytes, detached } from '../../../shared/protocol/kafka/records.ts'
import { movedTo } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idHash } from '../log/id-hash.ts'
import { reservationOf, unfinishedRowOf } from '../log/id-holders.ts'
import { tombstone } from '../log/job-keys.ts'
import { NotLeaderOrNotReady, unlessNotReady } from '../log/not-ready.ts'
import type { BatchState, OwnState } from '../log/own-records.ts'
import {
  isRepeatKey,
  isSharedRepeatKey,
  NO_VALUE,
  parseRepeatName,
  repeatKeyOf,
  stateIn,
  stateOfKind,
  withState,
} from '../log/own-records.ts'
import type { QueueLogLeader, TableEntry } from '../log/queue-log-leader.ts'
import type { Store } from '../store/store.ts'
import type { Cursor } from '../subscription/cursor.ts'
import { fatesOf } from './record-fates.ts'
import { noteOldRecord } from './records/old-job.ts'

type Request = RequestIn<typeof messages.handOverRecords>
type Page = NonNullable<ResponseIn<typeof messages.handOverRecords>['page']>
type OwnRecord = {
  readonly entry: TableEntry
  readonly record: ReadRecord
  readonly state: Exclude<OwnState, BatchState>
}

const UNFINISHED_LISTS = [
  'delayed',
  'ready',
  'waiting',
  'prioritized',
  'offered',
  'active',
  'blocked',
] as const
const AT_ONCE = 1_000
const PAGE_BYTES = 4 * 1024 * 1024

/** Yields the repeating jobs, markers and unique records behind an offset, in the order of the log. `end`: the last offset that was looked at. */
async function* ownRecordsIn(
  queueLog: QueueLogLeader,
  after: number,
): AsyncGenerator<{ readonly records: OwnRecord[]; readonly end: number }> {
  const entries = (['repeats', 'markers', 'jobs'] as const)
    .flatMap(table => [
      ...queueLog[table]
        .all()
        .filter(({ offset }) => offset > after)
        .map(entry => ({ ...entry, table })),
    ])
    .sort((a, b) => a.offset - b.offset)
  let records: OwnRecord[] = []
  let bytes = 0
  for (const [i, entry] of entries.entries()) {
    const record = await queueLog.recordAt(entry.offset)
    if (record === null) throw new NotLeaderOrNotReady()
    const state = record === 'gone' ? null : stateIn(record)
    if (record !== 'gone' && state !== null && state.kind !== 'batch') {
      records.push({ entry, record: detached(record), state })
      bytes += contentBytes(record)
    }
    if ((i + 1) % AT_ONCE > 0 && i + 1 < entries.length && bytes < PAGE_BYTES) continue
    yield { records, end: entry.offset }
    records = []
    bytes = 0
  }
}

/** A unique job that still waits stays a delayed record of the topic, and a marker keeps its id. */
function markerOf({ entry, record, state }: OwnRecord): KeyAndValue {
  if (state.kind !== 'unique') return record
  const forMs = state.forMs ?? 0
  const marker = {
    kind: 'marker',
    sendId: state.sendId,
    forMs,
    until: entry.due + forMs,
    partition: -1,
    offset: -1,
  } as const
  return withState({ key: record.key, value: NO_VALUE }, marker)
}

/** Returns the record that takes the place of one which its queue has taken over. */
function remnantOf({ entry, record, state }: OwnRecord): KeyAndValue {
  if (state.kind !== 'unique') return tombstone(record.key!)
  const { headers = [], ...moved } = movedTo(record, entry.due)
  return { ...moved, headers: headers.filter(({ name }) => name !== SCHEDULE_HEADERS.state) }
}

/** Returns a record as a queue has it in its own log. */
function asOwn(
  own: OwnRecord,
  key = isRepeatKey(own.record.key!) ? repeatKeyOf(`${parseRepeatName(own.record.key!)}`) : own.record.key,
): KeyAndValue {
  const record = markerOf(own)
  return withState({ ...record, key }, { ...stateIn(record)!, queue: undefined } as OwnState)
}

/** At the leader of the topic's queue log. It first deletes the page that the queue has stored. Null: it cannot do that now. */
export function handOverRecords(
  queueLog: QueueLogLeader,
  { queue, after, storedUpTo }: Request,
): Promise<Page | null> {
  const isMeant = ({ entry, state }: OwnRecord): boolean =>
    (state.queue ?? queueLog.targetName) === queue &&
    (state.kind !== 'marker' || state.forMs === null || entry.due > queueLog.now)
  const hasStatuses = UNFINISHED_LISTS.some(list => queueLog.statuses.table.count(list) > 0)
  const work = async (): Promise<Page | null> => {
    // A record whose batch is in doubt may have been delivered.
    if (!(await queueLog.committed()) || (queue !== queueLog.targetName && queueLog.pending.jobCount > 0))
      return null
    for await (const { records, end } of ownRecordsIn(queueLog, after)) {
      const stored = records.filter(
        one => one.state.queue === queue && one.entry.offset <= storedUpTo && queueLog.isCurrent(one.entry),
      )
      if (!queueLog.appendAll(stored.map(remnantOf)) || !(await queueLog.committed())) return null
      if (end <= storedUpTo) continue
      const wanted = records
        .filter(one => one.entry.offset > storedUpTo && isMeant(one))
        .map(one => asOwn(one))
      return {
        end,
        hasStatuses,
        records: wanted.map(({ key, value, headers = [] }) => ({
          key: key!,
          value,
          headers: headers.map(one => ({ ...one, name: Buffer.from(one.name) })),
        })),
      }
    }
    return { end: -1, hasStatuses, records: [] }
  }
  return unlessNotReady(work(), null)
}

/** Yields the pages that the queue log of a topic has for a queue. With `takes`, each is deleted there when the next is asked for. */
async function* recordsFor(
  { peerClient }: Broker,
  queueLog: Topic,
  queue: string,
  takes: boolean,
): AsyncGenerator<{ readonly records: KeyAndValue[]; readonly hasStatuses: boolean }> {
  for (let after = -1, end = -1; ;) {
    const request = { topicId: queueLog.id, queue, after: takes ? after : end, storedUpTo: takes ? end : -1 }
    const page = await peerClient.askSchedule(messages.handOverRecords, request, response => response.page)
    if (page === UNKNOWN)
      throw new DmqError(
        'LEADER_NOT_AVAILABLE',
        `${queueLog.name}, which may have repeating jobs of ${queue}, has no leader that is ready`,
      )
    const records = page.records.map(one => ({
      ...one,
      headers: one.headers.map(header => ({ ...header, name: `${header.name}` })),
    }))
    yield { records, hasStatuses: page.hasStatuses }
    if (page.end < 0) return
    after = end
    end = page.end
  }
}

/** For a further queue on a topic. */
export async function fetchOwnRecords({ queueLog, broker, queue }: Store, source: Topic): Promise<void> {
  const shared = broker.clusterView.image.topic(queueLogNameOf(source.name))
  if (shared === undefined || scheduleTargetOf(shared) !== source.name) return
  for await (const { records } of recordsFor(broker, shared, queue, true))
    if (!queueLog.appendAll(records) || !(await queueLog.committed())) throw new NotLeaderOrNotReady()
}

/** `cursor` null: the queue takes over from no share group. */
export async function migrateOwnRecords(store: Store, cursor: Cursor | null): Promise<void> {
  const { queueLog, broker } = store
  await store.caughtUp()
  const { image } = broker.clusterView
  const repeats: OwnRecord[] = []
  for await (const { records } of ownRecordsIn(queueLog, -1)) {
    // What a queue has left that is gone, or has stayed a share group, passes to this one.
    const other = records
      .map(({ state }) => state.queue ?? store.queue)
      .find(queue => queue !== store.queue && isTakingOver(image, queue, store.queue))
    if (other !== undefined)
      throw new DmqError(
        'LEADER_NOT_AVAILABLE',
        `the queue ${other} has yet to take its repeating and unique jobs out of ${queueLogNameOf(store.queue)}`,
      )
    const { ofRepeats = [], ofIds = [] } = Object.groupBy(records, ({ record }) =>
      isRepeatKey(record.key!) ? 'ofRepeats' : 'ofIds',
    )
    repeats.push(
      ...ofRepeats.filter(({ record, state }) => isSharedRepeatKey(record.key!) || state.queue !== undefined),
    )
    await reserveIds(store, cursor, ofIds)
  }
  for (const own of repeats) {
    const name = `${parseRepeatName(own.record.key!)}`
    const isTaken =
      isSharedRepeatKey(own.record.key!) && queueLog.find(idHash(repeatKeyOf(name))) !== undefined
    const record = asOwn(own, repeatKeyOf(isTaken ? `${name}@${own.state.queue ?? store.queue}` : name))
    // In one batch, or a new leader could find it under both keys.
    if (!queueLog.append([tombstone(own.record.key!), record])) throw new NotLeaderOrNotReady()
  }
}

function isTakingOver(image: Image, queue: string, topic: string): boolean {
  const { subscription } = shareRulesOf(image.cluster, queue)
  return subscription === null
    ? awaitsMigration(image, queue)
    : isSwitched(subscription.from) && topicOfQueue(image, queue) === topic
}

async function reserveIds(store: Store, cursor: Cursor | null, all: readonly OwnRecord[]): Promise<void> {
  const markers = all.map(own => ({ ...stateOfKind('marker', markerOf(own))!, id: `${own.record.key}` }))
  const untilDone = markers.filter(({ forMs, partition }) => forMs === null && partition !== NO_PARTITION)
  const fates = await fatesOf(
    store,
    cursor,
    untilDone.map(({ partition, offset }) => ({ partition, offset, run: '' })),
  )
  const unfinished = new Set(
    untilDone.filter((_, i) => fates[i]!.fate === 'waiting' || fates[i]!.fate === 'running'),
  )
  await store.writeEach(markers, (transaction, marker) => {
    const { id, forMs, until } = marker
    const name = reservationOf(id)
    if (forMs !== null && until > transaction.now)
      transaction.setNote(name, {
        name,
        value: id,
        expiresAt: until,
        sortKey: null,
        addedAt: transaction.now,
      })
    // A job that has a status holds its id itself.
    else if (unfinished.has(marker) && unfinishedRowOf(store.table, id) === undefined) {
      transaction.setNote(name, { name, value: id, expiresAt: null, sortKey: null, addedAt: 0 })
      noteOldRecord(transaction, marker, { reserves: id })
    }
  })
  // A sender may have replaced or cancelled one meanwhile.
  const current = all.filter(({ entry }) => store.queueLog.isCurrent(entry))
  if (!store.queueLog.appendAll(current.map(remnantOf))) throw new NotLeaderOrNotReady()
  await store.caughtUp()
}

/** True if the queue log of a topic has what only a queue can have, for the group with this name. Throws a `DmqError` if its leader does not say. */
export async function hasOwnJobsIn(broker: Broker, topic: string, group: string): Promise<boolean> {
  const queueLog = broker.clusterView.image.topic(queueLogNameOf(topic))
  if (queueLog === undefined || scheduleTargetOf(queueLog) !== topic) return false
  for await (const { records, hasStatuses } of recordsFor(broker, queueLog, group, false))
    if (records.length > 0 || (hasStatuses && group === topic)) return true
  return false
}
