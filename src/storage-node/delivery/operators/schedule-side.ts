/** The schedule of a queue, for operators. */

import { DmqError } from '../../../shared/base/errors.ts'
import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { scheduleNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { DirectFacts } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { QueueRow } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import type { TrackedSummary } from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'

const LEADER_MS_MAX = 2_000
/** The metadata node that has asked waits for 30 s. */
const CANCEL_ALL_MS = 15_000

/** `keepsIds`: only the jobs that wait go, and the ids of delivered ones stay taken. */
export async function clearSchedule(broker: Broker, name: string, keepsIds = false): Promise<void> {
  const topic = broker.clusterView.image.topic(name)
  if (topic === undefined || scheduleTargetOf(topic) === null) return
  if (topic.config[COPY_OF])
    throw new DmqError('INVALID_TOPIC', `${name} is being copied. Run first: dmq topic promote ${name}`)
  const partition = { topicId: topic.id, partition: 0 }
  if (keepsIds) return cancelAllIn(broker, partition, name)
  const cleared = await broker.peerClient.askLeader(
    partition,
    messages.clearSchedule,
    partition,
    done => done ?? UNKNOWN,
  )
  if (cleared === UNKNOWN)
    throw new DmqError('LEADER_NOT_AVAILABLE', `${name} has no leader that is ready; try again`)
}

async function cancelAllIn({ peerClient }: Broker, partition: TopicIdPartition, name: string): Promise<void> {
  const [result] = await peerClient.askLeaders([partition], {
    message: messages.cancelAllJobs,
    requestOf: () => ({ topicId: partition.topicId }),
    resultsOf: isDone => [isDone ? 'done' : UNKNOWN],
    ifDeleted: 'done',
    timeoutMs: CANCEL_ALL_MS,
  })
  if (result === UNKNOWN)
    throw new DmqError(
      'COMMIT_TIMEOUT',
      `${name} may still have some jobs: it has no leader that is ready, or very many. Purge again`,
    )
}

export type ScheduleFacts = Pick<QueueRow, 'schedule' | 'tracked' | 'ofStatuses'> & {
  readonly direct?: Omit<DirectFacts, 'counts'>
}

/** Resolves with the state of the schedule that feeds one of a queue's topics, and with the counts of the queue's tracked jobs. */
export async function scheduleOf(
  broker: Broker,
  queue: string,
  topics: readonly string[],
): Promise<ScheduleFacts> {
  const { image } = broker.clusterView
  const target = topics.find(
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
  const summary: (TrackedSummary & Pick<ScheduleFacts, 'ofStatuses' | 'direct'>) | null = JSON.parse(
    shown.tracked,
  )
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
  if (summary === null || target !== queue) return { schedule }
  const { ofStatuses, direct, ...tracked } = summary
  return { schedule, tracked, ...(ofStatuses && { ofStatuses }), ...(direct && { direct }) }
}
