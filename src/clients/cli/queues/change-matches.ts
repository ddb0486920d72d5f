// Retries or removes all jobs that match. Dead jobs take a redrive, and the others a route of their own.

import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { type DeadFilter, LISTED_MAX, type Redriven } from '../../../shared/protocol/rest/letter-schemas.ts'
import { phaseCountsOf } from '../../../shared/protocol/rest/older-words.ts'
import { ownPhasesOf } from '../../../shared/protocol/rest/queue-counts.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { NEXT_RUN } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Session } from '../session.ts'
import { needsNewerNodes, searchPage, takeDead } from './many-jobs.ts'

export type Action = 'retry' | 'remove'

export type Matches = {
  readonly groupId: string
  readonly action: Action
  readonly phases: readonly Phase[]
  readonly filter: DeadFilter | undefined
}

/** `spared`: the next jobs of job schedulers of BullMQ, which are not removed. */
type Changed = { changed: number; spared: number; redriven?: Redriven }

export async function changeMatches(
  session: Session,
  { groupId, action, phases, filter }: Matches,
): Promise<Changed> {
  const done: Changed = { changed: 0, spared: 0 }
  for (const state of phases.filter(phase => phase !== 'dead')) {
    let after: string | undefined
    do {
      const body = { action, state, filter, after }
      const page = await session.client
        .call(routes.changeJobs, { params: { groupId }, body })
        .catch(needsNewerNodes)
      done.changed += page.changed
      done.spared += page.spared
      after = page.next ?? undefined
    } while (after !== undefined)
  }
  if (!phases.includes('dead')) return done
  const redriven = await takeDead(session, groupId, { filter, ...(action === 'remove' && { drop: true }) })
  return { ...done, changed: done.changed + redriven.reopened + (redriven.dropped ?? 0), redriven }
}

/** Tells what {@link changeMatches} would do. Without a filter the counts of the queue spare it a search. */
export async function countMatches(session: Session, matches: Matches): Promise<Changed> {
  const { groupId, action, phases, filter } = matches
  const queue = await session.client.call(routes.describeQueue, { params: { groupId } })
  const allNextRuns: Partial<Record<Phase, number>> = queue.ofStatuses?.nextRuns ?? {}
  const done: Changed = { changed: 0, spared: 0 }
  for (const phase of ownPhasesOf(queue.name, queue.schedule?.topic, phases)) {
    const known = filter === undefined ? phaseCountsOf(queue)[phase] : null
    const { count, nextRuns } =
      known === null
        ? await countFound(session, matches, phase)
        : { count: known, nextRuns: allNextRuns[phase] ?? 0 }
    const spared = action === 'remove' && phase !== 'dead' ? nextRuns : 0
    done.changed += count - spared
    done.spared += spared
  }
  return done
}

async function countFound(
  session: Session,
  { groupId, filter }: Matches,
  state: Phase,
): Promise<{ count: number; nextRuns: number }> {
  const found = { count: 0, nextRuns: 0 }
  let after: string | undefined
  do {
    const { jobs, next } = await searchPage(session, groupId, { ...filter, state, after, limit: LISTED_MAX })
    found.count += jobs.length
    found.nextRuns += jobs.filter(({ status }) => status?.fields[NEXT_RUN]).length
    after = next ?? undefined
  } while (after !== undefined)
  return found
}
