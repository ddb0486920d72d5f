/** The schedule of a queue, for operators. */

import { DmqError } from '../../../shared/base/errors.ts'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { scheduleNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Cancelled, ShownSchedule } from '../../../shared/protocol/peers/schedule-messages.ts'
import type { Summary } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { QueueRow } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'

const LEADER_MS_MAX = 2_000

/** One step of a purge of the plain jobs in a schedule. `freesIds` false: the ids of delivered jobs stay taken. */
export async function cancelDelayed(
  { peerClient }: Broker,
  { id: topicId, name }: Topic,
  freesIds: boolean,
): Promise<Cancelled> {
  const request = { topicId, counts: true } as const
  const stepOf = (response: Cancelled | false | null): Cancelled | Unknown =>
    response && (response.isDone || response.count + (response.freedIds ?? 0) > 0) ? response : UNKNOWN
  const step = await (freesIds
    ? peerClient.askSchedule(messages.clearSchedule, request, stepOf)
    : peerClient.askSchedule(messages.cancelAllJobs, request, stepOf))
  if (step !== UNKNOWN) return step
  throw new DmqError(
    'COMMIT_TIMEOUT',
    `${name} may still have some jobs: it has no leader that is ready, or cannot deliver those that are due. Purge again`,
  )
}

export type ScheduleFacts = Pick<QueueRow, 'schedule' | 'tracked' | 'ofStatuses'> & {
  readonly direct?: Summary['direct']
  readonly cursor?: Summary['cursor']
  /** Left out: it has not answered. */
  readonly leader?: Pick<ShownSchedule, 'end'>
}

/** Resolves with the state of the schedule that feeds one of a queue's topics, and with the counts of the queue's tracked jobs. */
export async function scheduleOf(
  broker: Broker,
  queue: string,
  topics: readonly string[],
): Promise<ScheduleFacts> {
  const { image } = broker.clusterView
  const owners = hasSubscription(image, queue) ? [queue] : topics
  const target = owners.find(
    one => scheduleTargetOf(image.topic(scheduleNameOf(one)) ?? { config: {} }) === one,
  )
  if (target === undefined) return { schedule: null }
  const { id: topicId, name: topic, rows } = image.topic(scheduleNameOf(target))!
  const { leader } = image.partition(rows[0]!)
  const asking = broker.peerClient.ask(leader, messages.showSchedule, { topicId, id: null, limit: 0 })
  const shown = (await within(asking, timeoutOf(broker.clock, LEADER_MS_MAX), broker.clock, null))?.schedule
  if (shown == null)
    return { schedule: { topic, count: null, nextDueAt: null, lateMs: 0, fault: null, refused: 0 } }
  const { count, nextDueAt, lateMs, fault, refused, repeating, nextRunAt, skipping, takenIds, isFull } = shown
  const { end } = shown
  const summary: Summary | null = JSON.parse(shown.tracked)
  const schedule = {
    topic,
    count,
    nextDueAt: count === 0 ? null : nextDueAt,
    lateMs,
    fault,
    refused: refused.length,
    repeating,
    nextRunAt: nextRunAt < 0 ? null : nextRunAt,
    paused: shown.paused,
    skipping: [...skipping],
    takenIds,
    isFull,
  }
  if (summary === null || target !== queue) return { schedule, leader: { end } }
  const { ofStatuses, direct, cursor, ...tracked } = summary
  return {
    schedule,
    leader: { end },
    tracked,
    ...(ofStatuses && { ofStatuses }),
    ...(direct && { direct }),
    ...(cursor && { cursor }),
  }
}
