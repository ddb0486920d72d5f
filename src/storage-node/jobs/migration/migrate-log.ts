// Brings the log of a queue to the form of this release, before that queue serves. The level permits this, and the data chooses the steps.
// Each can be repeated, so a new leader, or a restore, begins with the first again.

import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import { isSwitched, startIn } from '../../../shared/metadata/subscriptions.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import type { TargetWriter } from '../../delayed-records/target-writer.ts'
import type { Store } from '../store/store.ts'
import { hasReached, putVersion } from '../store/version.ts'
import { StoredCursor } from '../subscription/stored-cursor.ts'
import type { Topics } from '../subscription/topics.ts'
import { fetchOwnRecords, migrateOwnRecords } from './old-own-records.ts'
import { rewriteOldRows } from './old-rows.ts'
import { migrateStatusesOnTopic, settleOldBatches } from './old-statuses.ts'

export type LogMigrationParts = {
  readonly topics: Topics
  readonly writer: TargetWriter
  /** Settles the delayed records that may be on their way to the topic. Resolves with why some are still in doubt. */
  readonly settleAll: () => Promise<string | null>
}

/** Throws a `DmqError` that says what it waits for, or `NotLeaderOrNotReady`. */
export async function migrateLog(
  store: Store,
  { topics, writer, settleAll }: LogMigrationParts,
): Promise<void> {
  const { queueLog, rules, source, broker } = store
  const { from } = rules.subscription!
  const isOld = startIn(from) === 'shareGroup'
  if (hasReached(store, 'rows') || (!isOld && queueLog.size === 0)) return
  if (isOld && source?.config[COPY_OF])
    throw new DmqError(
      'INVALID_TOPIC',
      `${source.name} is being copied. Run first: ${commandLine('topic promote', [source.name])}`,
    )

  // A run that reached the topic behind the ends which the cursor notes would pass for an event.
  const inDoubt = (await settleAll()) ?? (await settleOldBatches(store, writer))
  if (inDoubt !== null) throw new DmqError('LEADER_NOT_AVAILABLE', inDoubt)
  if (isSwitched(from) && source !== undefined && source.name !== store.queue)
    await fetchOwnRecords(store, source)

  const stored = new StoredCursor(store, topics)
  const cursor = isOld && (await stored.follow()) !== null ? stored.latest : null
  await migrateStatusesOnTopic(store, cursor)
  await migrateOwnRecords(store, cursor)
  await rewriteOldRows(store)

  const letters = isOld ? broker.clusterView.image.topic(rules.letterTopic ?? '') : undefined
  const deadMs = Math.max(0, Number(letters?.config['retention.ms'] ?? 0))
  await store.committed(() => store.write(transaction => putVersion(transaction, 'rows', { deadMs })))
}
