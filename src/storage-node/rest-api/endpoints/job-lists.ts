// The jobs of a queue by their states, whether they are tracked or not.

import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { PHASES_OF, phasesToChange } from '../../../shared/protocol/rest/job-phases.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import type { FoundJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { jobTestOf } from '../../jobs/job-filter.ts'
import type { Found } from '../../jobs/source.ts'
import { storageEndpoint } from '../context.ts'
import { listedJob, openToChange, openToList, requireSearch } from '../queues/job-rights.ts'

const LIMIT = 100

export const handleSearchJobs = storageEndpoint(
  routes.searchJobsAtStorage,
  async (context, { params, query, caller }) => {
    const queue = await openToList(context, nameIn(params.groupId, query), caller)
    const phases = PHASES_OF[query.state ?? 'all']
    const filter = jobTestOf(query)
    if (filter !== null || query.needsContent === true) requireSearch(context, caller, queue.topics, phases)
    const { jobs, ...page } = await queue.list({
      phases,
      filter,
      after: query.after,
      limit: query.limit ?? LIMIT,
    })
    return { ...page, jobs: jobs.map(found => listedJob(context, caller, queue.topics, found)) }
  },
)

export const handleChangeJobs = storageEndpoint(routes.changeJobsAtStorage, async (context, call) => {
  const { body, caller } = call
  const { action, state, after } = body
  const phases: readonly Phase[] = PHASES_OF[state]
  if (phases.includes('dead'))
    throw new DmqError(
      'INVALID_REQUEST',
      `the state is ${state}; expected one without dead jobs. To retry or drop those, redrive the queue`,
    )
  const queue = await openToChange(context, nameIn(call.params.groupId, call.query), caller, action)
  const access = context.security.accessOf(caller)
  // Also from a caller who may not know of the schedule, as for a purge.
  const schedule = context.node.image.topic(scheduleNameOf(queue.topics.queue))
  if (schedule !== undefined) requireAll(access, [onJobs(access, 'WRITE', schedule.name)])
  const filter = jobTestOf(body.filter)
  if (filter !== null) requireSearch(context, caller, queue.topics, phases)
  return queue.actOnPage(action, { phases: phasesToChange(action, phases), filter, after })
})

export const handleShowOldestJobs = storageEndpoint(
  routes.showOldestJobsAtStorage,
  async (context, { params, query, caller }) => {
    const queue = await openToList(context, nameIn(params.groupId, query), caller)
    const { oldest, firstRecords, lineHeads, ...rest } = await queue.oldest()
    const shown = (found: Found): FoundJob => listedJob(context, caller, queue.topics, found)
    return {
      ...rest,
      oldest: oldest && shown(oldest),
      firstRecords: firstRecords.map(shown),
      lineHeads: lineHeads.map(shown),
    }
  },
)
