// Retries, removes or purges all jobs that match.

import { counted } from 'dmq-wire/base/counted'
import {
  type Change,
  type ChangeSums,
  changeAll,
  NOTHING_CHANGED,
  unreadSentence,
} from 'dmq-wire/rest/client/change-all'
import { asFailure } from 'dmq-wire/rest/client/request-failed'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Session } from '../session.ts'
import { onceApplied } from './await-flow.ts'

export const DONE = { retry: 'retried', remove: 'removed', purge: 'dropped' } as const

const PROGRESS_MS = 2_000

export async function changeMatches(session: Session, groupId: string, change: Change): Promise<ChangeSums> {
  const { client, note } = session
  const params = { groupId }
  const textOf = ({ changed }: ChangeSums): string => `${counted(changed, 'job')} ${DONE[change.action]}`
  let sums = NOTHING_CHANGED
  let toldAt = performance.now()
  const onProgress = (now: ChangeSums): void => {
    sums = now
    if (change.dryRun || performance.now() - toldAt < PROGRESS_MS) return
    toldAt = performance.now()
    note(
      change.action === 'purge' ? 'PURGING' : 'CHANGING',
      `${textOf(now)}${now.left === 0 ? '' : `, ${counted(now.left, 'job')} left`}`,
    )
  }
  try {
    sums = await changeAll(body => client.call(routes.changeJobs, { params, body }), change, onProgress)
  } catch (error) {
    if (change.dryRun || sums.changed === 0) throw error
    const failure = asFailure(error)
    throw failure.reworded({ message: `${textOf(sums)}, and others may be left: ${failure.message}` })
  }
  if (sums.unread > 0) note('EVENTS_UNREAD', unreadSentence(sums.unread))
  if (sums.staysParked)
    note(
      'EVENTS_UNREAD',
      `${counted(sums.staysParked, 'unread event')} behind blocked jobs will become jobs in their turn. Without --state, those that match are skipped too`,
    )
  return onceApplied(session, groupId, sums)
}
