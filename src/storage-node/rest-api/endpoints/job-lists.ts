// The jobs of a queue by their states, whether they are tracked or not.

import { PHASES_OF } from '../../../shared/protocol/rest/job-phases.ts'
import type { FoundJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { jobTestOf } from '../../delivery/job-store/job-filter.ts'
import type { Found } from '../../jobs/source.ts'
import { storageEndpoint } from '../context.ts'
import { listedJob, openToList, requireSearch } from '../queues/job-rights.ts'

const LIMIT = 100

export const handleSearchJobs = storageEndpoint(routes.searchJobsAtStorage, async (context, call) => {
  const { query, caller } = call
  const queue = await openToList(context, call)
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
})

export const handleShowOldestJobs = storageEndpoint(routes.showOldestJobsAtStorage, async (context, call) => {
  const queue = await openToList(context, call)
  const { oldest, firstRecords, lineHeads, ...rest } = await queue.oldest()
  const shown = (found: Found): FoundJob => listedJob(context, call.caller, queue.topics, found)
  return {
    ...rest,
    oldest: oldest && shown(oldest),
    firstRecords: firstRecords.map(shown),
    lineHeads: lineHeads.map(shown),
  }
})
