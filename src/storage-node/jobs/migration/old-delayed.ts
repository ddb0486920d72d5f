// Older releases have stored the delayed jobs of every queue on a topic as delayed records of that topic.

import { commandLine } from 'dmq-wire/base/command-line'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { isSwitched } from '../../../shared/metadata/subscriptions.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { refusal } from '../store/changes/steps.ts'
import type { Store } from '../store/store.ts'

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
