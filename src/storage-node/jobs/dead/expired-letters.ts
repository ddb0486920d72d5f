// A failed status may be kept for longer than its dead letter. Its job is still dead then, and is counted and listed by its status.

import { redriveGroupOf, shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { JobView } from '../../../shared/protocol/rest/letter-schemas.ts'
import { bytesOf } from '../../../shared/protocol/rest/record-line.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { scheduleOf } from '../../delivery/operators/schedule-side.ts'
import { LETTERS_AT_ONCE } from '../../delivery/shares/dead-letters.ts'
import { rangesFrom } from '../../topics/records-from.ts'
import type { JobAccess } from '../record-access.ts'
import type { DeadJob } from './dead-ids.ts'
import { letterIn } from './letter.ts'
import { LetterStatuses } from './letter-statuses.ts'

/** A status fails before its queue hears of that, which may take a new leader. */
const FOLLOW_UP_MS = 60_000

/** The jobs that have failed before `since` have lost their dead letters. */
export type ExpiredLetters = { readonly since: number; readonly count: number }

/**
 * Dead letters are written in the order of the failures and deleted from the oldest on, so the first that are left tell which are gone.
 * Null: no status has outlived its dead letter.
 */
export async function expiredLettersOf(
  access: JobAccess,
  queue: string,
  schedule: Topic,
): Promise<ExpiredLetters | null> {
  const { client, broker, jobs, node } = access
  const letters = node.image.topic(shareRulesOf(node.image.cluster, queue).letterTopic ?? '')
  if (letters === undefined) return null
  const oldestIn = async (partition: number, limit: number): Promise<JobView[]> =>
    (await jobs.queues.jobsIn(redriveGroupOf(queue), letters.name, { partition, from: 0, limit })).jobs
  const ranges = await rangesFrom(client, letters.name, [...letters.rows.keys()], { kind: 'earliest' })
  if (ranges.every(({ start }) => start === 0)) return null
  // It looks in the order in which jobs move, so no dead letter is written unseen.
  const now = broker.expiryClock.epoch()
  const { dyingJobs = [] } = await jobs.queues.describeTopics(queue)
  const dying = [...dyingJobs, ...((await scheduleOf(broker, queue, [queue])).direct?.dyingJobs ?? [])]
  const times = [Math.min(now, ...dying.map(({ since }) => since)) - FOLLOW_UP_MS]
  for (const { partition } of ranges)
    for (const { sentAt } of await oldestIn(partition, 1)) times.push(sentAt ?? 0)
  // Mostly the statuses go first, and the first letter is enough to show that.
  if ((await failedBefore(access, schedule, Math.min(...times))) === null) return null
  for (const { partition } of ranges)
    times.push(await firstFailureAmong(access, queue, await oldestIn(partition, LETTERS_AT_ONCE)))
  return failedBefore(access, schedule, Math.min(...times))
}

async function failedBefore(
  { jobs }: JobAccess,
  schedule: Topic,
  time: number,
): Promise<ExpiredLetters | null> {
  const since = Math.floor(time)
  const which = { phase: 'dead', after: null, limit: 1, lettersSince: since } as const
  const listed = await jobs.tracked.ask('list', schedule, { which, valueBytes: 0 })
  const count = listed === UNKNOWN ? 0 : (listed.expiredLetters ?? 0)
  return count === 0 ? null : { since, count }
}

/** A batch of dead letters is in the order of their records, so the first failure may be that of any in the first batch. */
async function firstFailureAmong(
  access: JobAccess,
  queue: string,
  oldest: readonly JobView[],
): Promise<number> {
  const dead = oldest.flatMap(({ record }): DeadJob | [] => {
    const headers = record?.headers.map(({ name, value }) => ({ name, value: bytesOf(value) })) ?? []
    const letter = letterIn(queue, headers)
    return letter === null ? [] : { letter, headers }
  })
  const { firstFailedAt } = await new LetterStatuses(access, queue).judge(dead)
  // If none of these has a status, a later letter may.
  return firstFailedAt ?? (oldest[LETTERS_AT_ONCE - 1]?.sentAt ?? Number.POSITIVE_INFINITY) - FOLLOW_UP_MS
}
