// Older releases have stored the delayed jobs of every queue on a topic as delayed records of that topic.

import { commandLine } from 'dmq-wire/base/command-line'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { isSwitched } from '../../../shared/metadata/subscriptions.ts'
import { deliveredForm } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idHash } from '../log/id-hash.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { dataOfRecord } from '../store/changes/record-jobs.ts'
import { refusal } from '../store/changes/steps.ts'
import { jobTestOf, searchedIn } from '../store/job-filter.ts'
import type { Store } from '../store/store.ts'
import { type Cursor, isBefore } from '../subscription/cursor.ts'

const RECORDS_AT_ONCE = 4_000
/** A request between nodes must not last long. */
const REQUEST_MS = 2_000

/** A purge of the queue with the name of their topic takes them, as it has done in that release. Those on their way are left. */
export async function dropOldDelayed(
  { queueLog, broker }: Store,
  {
    filter,
    isDryRun,
    after,
    upTo = Number.POSITIVE_INFINITY,
  }: Omit<RequestIn<typeof messages.dropOldDelayed>, 'topicId'>,
): Promise<NonNullable<ResponseIn<typeof messages.dropOldDelayed>>> {
  const test = jobTestOf(filter) ?? (() => true)
  const stopAt = broker.clock.monotonic() + REQUEST_MS
  const left = Array.from(queueLog.jobs.all(), entry => ({ ...entry, table: 'jobs' as const }))
    .filter(({ offset }) => offset > after)
    .sort((a, b) => a.offset - b.offset)
  let count = 0
  while (left.length > 0) {
    const entries = left.splice(0, RECORDS_AT_ONCE)
    const records = await queueLog.recordsOf(entries)
    const keys = entries.flatMap(entry => {
      if (!queueLog.isCurrent(entry) || queueLog.pending.hasJob(entry.offset)) return []
      const record = records.get(entry.offset)
      if (record === undefined) throw new NotLeaderOrNotReady()
      const job = searchedIn({ id: `${record.key}` }, dataOfRecord(deliveredForm(record)))
      return record.timestamp <= upTo && test(job) ? [record.key] : []
    })
    if (!isDryRun && keys.length > 0) {
      const isStored =
        queueLog.appendAll(keys.map(key => ({ key, value: null }))) && (await queueLog.committed())
      if (!isStored) throw new NotLeaderOrNotReady()
    }
    count += keys.length
    if (left.length > 0 && broker.clock.monotonic() > stopAt) return { count, next: entries.at(-1)!.offset }
  }
  return { count, next: null }
}

/** For a job that is not found. `id` undefined: it was named in another way. */
export async function locateOldJob(
  store: Store,
  cursor: Cursor | null,
  id: string | undefined,
): Promise<'delayed' | 'unread' | 'nowhere'> {
  if (id !== undefined && (store.queueLog.jobs.get(idHash(id)) || (await delayedRecordError(store, id))))
    return 'delayed'
  return cursor !== null && isBefore(cursor, cursor.takeOver?.ends) ? 'unread' : 'nowhere'
}

/**
 * Returns why a further queue's cancel of an id has not reached all that it may mean; null: it has. A delayed record will run in
 * every queue on its topic, so none of the further ones may take it away.
 */
export async function delayedRecordError(
  { broker, queue, rules, source }: Store,
  id: string,
): Promise<ChangeResult | null> {
  if (source === undefined || source.name === queue || !isSwitched(rules.subscription!.from)) return null
  const shared = broker.clusterView.image.topic(queueLogNameOf(source.name))
  if (shared === undefined || scheduleTargetOf(shared) !== source.name) return null
  const request = { topicId: shared.id, id: Buffer.from(id), limit: 1, onlyRecords: true }
  const shown = await broker.peerClient.askSchedule(
    messages.showSchedule,
    request,
    ({ schedule }) => schedule,
  )
  if (shown === UNKNOWN) throw new NotLeaderOrNotReady()
  if (shown.jobs.length === 0) return null
  return refusal(
    'INVALID_REQUEST',
    `${JSON.stringify(id)} is a delayed record of the topic ${source.name}, and will run in every queue on that topic. To cancel it for all: ${commandLine('topic delayed', [source.name], { '--cancel': id })}`,
  )
}
