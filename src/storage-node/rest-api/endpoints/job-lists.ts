// The jobs of a queue by their states.

import { PHASES_OF } from 'dmq-wire/rest/job-phases'
import { groupIn } from 'dmq-wire/rest/named-path'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { jobTestOf } from '../../jobs/store/job-filter.ts'
import { listJobs } from '../../jobs/views/lists.ts'
import { oldestJobOf } from '../../jobs/views/oldest-job.ts'
import { QueueJobs } from '../../jobs/views/queue-jobs.ts'
import { storageEndpoint } from '../context.ts'
import { listedJob, requireSearch, visiblePhases } from '../queues/job-rights.ts'

const LIMIT = 100

export const handleSearchJobs = storageEndpoint(routes.searchJobsAtStorage, async (context, call) => {
  const { query, caller } = call
  const queue = new QueueJobs(context, groupIn(call))
  const phases = visiblePhases(context, caller, queue, PHASES_OF[query.state ?? 'all'])
  const filter = jobTestOf(query)
  if (filter !== null || query.needsContent === true)
    requireSearch(context, caller, queue, phases.length > 0 ? phases : PHASES_OF[query.state ?? 'all'])
  const { jobs, ...page } = await listJobs(queue, {
    phases,
    filter,
    after: query.after,
    limit: query.limit ?? LIMIT,
  })
  const hiddenStates = PHASES_OF[query.state ?? 'all'].filter(phase => !phases.includes(phase))
  return {
    ...page,
    ...(hiddenStates.length > 0 && { hiddenStates }),
    jobs: jobs.map(({ job }) => listedJob(context, caller, queue, job)),
  }
})

export const handleShowOldestJobs = storageEndpoint(routes.showOldestJobsAtStorage, async (context, call) => {
  const queue = new QueueJobs(context, groupIn(call))
  const isHidden = visiblePhases(context, call.caller, queue, ['available']).length === 0
  const { oldest, isSure } = isHidden ? { oldest: null, isSure: false } : await oldestJobOf(queue)
  return { oldest: oldest && listedJob(context, call.caller, queue, oldest), isSure }
})
