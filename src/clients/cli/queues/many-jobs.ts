// Calls that take many requests, since one covers only some of a queue's jobs.

import type { StateFilter } from 'dmq-wire/rest/job-phases'
import type { DeadFilter, Redriven } from 'dmq-wire/rest/letter-schemas'
import type { JobPage } from 'dmq-wire/rest/one-job-schemas'
import { countAllReasons, redriveAll } from 'dmq-wire/rest/queue-counts'
import type { BodyOf, Sendable } from 'dmq-wire/rest/route'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Session } from '../session.ts'
import { onceApplied } from './await-flow.ts'

export type Search = DeadFilter & {
  readonly state: StateFilter
  readonly after?: string | undefined
  readonly limit: number
}

/** A node ends its search after some seconds. Here a page is short only if it is the last. */
export async function searchPage({ client }: Session, groupId: string, search: Search): Promise<JobPage> {
  const all: JobPage = { jobs: [], next: search.after ?? null, isComplete: true }
  do {
    const query = { ...search, after: all.next ?? undefined, limit: search.limit - all.jobs.length }
    const page = await client.call(routes.searchJobs, { params: { groupId }, query })
    all.jobs.push(...page.jobs)
    all.next = page.next
    all.isComplete &&= page.isComplete
  } while (all.next !== null && all.jobs.length < search.limit)
  return all
}

export function countByReason(
  { client }: Session,
  groupId: string,
  filter: DeadFilter | undefined,
  state?: 'retrying',
): ReturnType<typeof countAllReasons> {
  return countAllReasons(before =>
    client.call(routes.countReasons, { params: { groupId }, query: { ...filter, state, before } }),
  )
}

export async function takeDead(
  session: Session,
  groupId: string,
  body: Sendable<BodyOf<typeof routes.redriveQueue>>,
): Promise<Redriven> {
  const sums = await redriveAll(next =>
    session.client.call(routes.redriveQueue, {
      params: { groupId },
      body: { ...body, next: next ?? undefined },
    }),
  )
  return onceApplied(session, groupId, sums)
}
