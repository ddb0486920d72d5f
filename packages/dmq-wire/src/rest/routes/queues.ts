import Type from 'typebox'
import { onGroup } from '../../security/acl.ts'
import { ChangedJobs, ChangeJobsBody, Purged } from '../bulk-schemas.ts'
import { closed } from '../fields.ts'
import { QueueParams } from '../job-schemas.ts'
import {
  JobList,
  JobsQuery,
  LetterList,
  LettersQuery,
  ReasonCounts,
  ReasonsQuery,
  RedriveBody,
  Redriven,
} from '../letter-schemas.ts'
import { NameQuery } from '../named-path.ts'
import {
  evenIfOpen,
  groupPermission,
  METADATA_NODES,
  nameOf,
  rights,
  STORAGE_NODES,
  textIn,
} from '../needs.ts'
import {
  ChangedJob,
  ChangeJobBody,
  FindJobQuery,
  FoundJobs,
  JobPage,
  OldestJobs,
  Outcomes,
  OutcomesQuery,
  SearchJobsQuery,
} from '../one-job-schemas.ts'
import { PurgeBody } from '../purge-schemas.ts'
import { WriteQuery } from '../queries.ts'
import {
  ClaimDatabaseBody,
  ClaimedDatabase,
  CreatedQueue,
  CreateQueueBody,
  DeletedQueue,
  DeleteQueueQuery,
  OpenedQueue,
  OpenQueueBody,
  RecordDatabaseBody,
  RecordOutputBody,
  ReplayBody,
  Replayed,
  ShareGroupFacts,
} from '../queue-schemas.ts'
import { LimitsBody } from '../queue-setting-schemas.ts'
import { QueueList, QueueView } from '../queue-view-schemas.ts'
import { metadataRoute, passedOn, relayed, storageRoute } from '../route.ts'

export const createQueue = metadataRoute({
  name: 'createQueue',
  method: 'POST',
  path: '/queues',
  needs: rights(({ body }) => [
    onGroup('ALTER_CONFIGS', textIn(body.name)),
    onGroup('READ', textIn(body.name)),
  ]),
  isIdempotent: true,
  mayBePassedOn: true,
  schema: {
    summary: 'Creates a queue, with its topics.',
    description:
      'It may be repeated: it adds what is missing, and changes only the settings that are given. It needs the permissions for each topic that it creates or changes. When it has answered, every storage node serves the queue.',
    body: CreateQueueBody,
    querystring: WriteQuery,
    response: { 200: CreatedQueue, 201: CreatedQueue },
  },
})
export const createQueueAtStorage = passedOn(createQueue)

export const claimDatabase = storageRoute({
  name: 'claimDatabase',
  method: 'PUT',
  path: '/queues/:groupId/database',
  needs: 'login',
  nameInQuery: 'groupId',
  isIdempotent: true,
  schema: {
    summary:
      'Tells a queue of BullMQ the `connection.db` of a program. It keeps the first one that a sender or a worker tells.',
    params: QueueParams,
    querystring: NameQuery,
    body: ClaimDatabaseBody,
    response: { 200: ClaimedDatabase },
  },
})

export const recordDatabase = metadataRoute({
  name: 'recordDatabase',
  method: 'POST',
  path: '/queue-databases',
  needs: STORAGE_NODES,
  isIdempotent: true,
  schema: {
    summary: 'A storage node gives a queue of BullMQ the `connection.db` of a program, unless it has one.',
    querystring: WriteQuery,
    body: RecordDatabaseBody,
    response: { 200: ClaimedDatabase },
  },
})

export const recordOutput = metadataRoute({
  name: 'recordOutput',
  method: 'POST',
  path: '/queue-outputs',
  needs: STORAGE_NODES,
  isIdempotent: true,
  schema: {
    summary: 'A storage node notes a topic before the jobs of a queue first publish to it.',
    querystring: WriteQuery,
    body: RecordOutputBody,
    response: { 200: Type.Object({}) },
  },
})

export const openQueue = storageRoute({
  name: 'openQueue',
  method: 'PUT',
  path: '/share-groups/:groupId',
  needs: evenIfOpen(METADATA_NODES),
  nameInQuery: 'groupId',
  isIdempotent: true,
  schema: {
    summary: 'Reserves the name of a queue, and waits until this node can serve it.',
    params: QueueParams,
    querystring: NameQuery,
    body: OpenQueueBody,
    response: { 200: OpenedQueue },
  },
})

export const listQueues = metadataRoute({
  name: 'listQueues',
  method: 'GET',
  path: '/queues',
  needs: 'login',
  schema: { summary: 'Queues, with their jobs by state.', response: { 200: QueueList } },
})

export const listCoordinatedQueues = storageRoute({
  name: 'coordinatedQueues',
  method: 'GET',
  path: '/share-groups',
  needs: evenIfOpen(METADATA_NODES),
  schema: { summary: 'The queues that this node coordinates.', response: { 200: QueueList } },
})

export const describeQueueAtStorage = storageRoute({
  name: 'describeQueue',
  method: 'GET',
  path: '/queues/:groupId',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  schema: {
    summary: 'A queue: its settings, its workers, and its jobs by state in each partition.',
    params: QueueParams,
    querystring: NameQuery,
    response: { 200: QueueView },
  },
})
export const describeQueue = relayed(describeQueueAtStorage)

export const listJobsAtStorage = storageRoute({
  name: 'listJobs',
  method: 'GET',
  path: '/queues/:groupId/jobs',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary: 'The first unfinished jobs of a queue, in the form of records. `searchJobs` has all jobs.',
    params: QueueParams,
    querystring: JobsQuery,
    response: { 200: JobList },
  },
})
export const listJobs = relayed(listJobsAtStorage, 'use')

export const searchJobsAtStorage = storageRoute({
  name: 'searchJobs',
  method: 'GET',
  path: '/queues/:groupId/search',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary: 'Lists the jobs of a queue by their state. It locks none.',
    description:
      'The content of a job is shown with READ on the topic that has it. A filter needs that for each topic that it searches: the topic of the queue, its schedule, and its dead-letter queue.',
    params: QueueParams,
    querystring: SearchJobsQuery,
    response: { 200: JobPage },
  },
})
export const searchJobs = relayed(searchJobsAtStorage, 'use')

export const changeJobsAtStorage = storageRoute({
  name: 'changeJobs',
  method: 'POST',
  path: '/queues/:groupId/change-jobs',
  needs: groupPermission('READ'),
  nameInQuery: 'groupId',
  isIdempotent: true,
  schema: {
    summary: 'Retries, removes or purges the jobs in a state, or those that a filter finds.',
    description:
      'A job that matches from the first request to the last is taken, whatever states it passes through. One request works for about a second: repeat it with the `next` of its response until that is null, also after an error. It needs the permissions of a purge, for dead jobs those of a redrive, and with a filter those of its search.',
    params: QueueParams,
    querystring: NameQuery,
    body: ChangeJobsBody,
    response: { 200: ChangedJobs },
  },
})
export const changeJobs = relayed(changeJobsAtStorage)

export const replayQueueAtStorage = storageRoute({
  name: 'replayQueue',
  method: 'POST',
  path: '/queues/:groupId/replay',
  needs: groupPermission('READ'),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Makes new jobs of events that a queue has read before. No other queue runs them.',
    description:
      'It responds when the range is stored; its events count as unread until they are jobs. It needs the permissions of a purge.',
    params: QueueParams,
    querystring: NameQuery,
    body: ReplayBody,
    response: { 200: Replayed },
  },
})

export const replayQueue = relayed(replayQueueAtStorage)

export const listLettersAtStorage = storageRoute({
  name: 'listLetters',
  method: 'GET',
  path: '/queues/:groupId/letters',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary: 'The dead jobs of a queue, in the form of dead letters.',
    description: 'It needs READ on the dead-letter queue too.',
    params: QueueParams,
    querystring: LettersQuery,
    response: { 200: LetterList },
  },
})
export const listLetters = relayed(listLettersAtStorage, 'use')

export const countReasonsAtStorage = storageRoute({
  name: 'countReasons',
  method: 'GET',
  path: '/queues/:groupId/reasons',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary:
      'Counts the dead or retrying jobs of a queue by their reasons. With a filter it is the dry run of a redrive.',
    description:
      'It needs READ on the dead-letter queue too. For retrying jobs it needs what a search of them needs.',
    params: QueueParams,
    querystring: ReasonsQuery,
    response: { 200: ReasonCounts },
  },
})
export const countReasons = relayed(countReasonsAtStorage, 'use')

export const findJobAtStorage = storageRoute({
  name: 'findJob',
  method: 'GET',
  path: '/queues/:groupId/job',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary: 'Finds a job by its id, its run id, or the partition and offset of its event.',
    description: 'It needs READ on the topic and on the dead-letter queue.',
    params: QueueParams,
    querystring: FindJobQuery,
    response: { 200: FoundJobs },
  },
})
export const findJob = relayed(findJobAtStorage, 'use')

export const showOldestJobsAtStorage = storageRoute({
  name: 'showOldestJobs',
  method: 'GET',
  path: '/queues/:groupId/oldest',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Finds the oldest unfinished jobs of a queue, which an explanation names.',
    description: 'It shows of each job what a list shows.',
    params: QueueParams,
    querystring: NameQuery,
    response: { 200: OldestJobs },
  },
})

export const showOutcomesAtStorage = storageRoute({
  name: 'showOutcomes',
  method: 'GET',
  path: '/queues/:groupId/outcomes',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  audit: 'use',
  schema: {
    summary: 'Tells how several jobs have ended, such as the last runs of repeating jobs.',
    description: 'It needs READ on the topic and on the dead-letter queue.',
    params: QueueParams,
    querystring: OutcomesQuery,
    response: { 200: Outcomes },
  },
})
export const showOutcomes = relayed(showOutcomesAtStorage, 'use')

function changingJob(verb: 'retry' | 'remove', summary: string) {
  return storageRoute({
    name: `${verb}Job`,
    method: 'POST',
    path: `/queues/:groupId/${verb}`,
    needs: groupPermission('READ'),
    nameInQuery: 'groupId',
    schema: {
      summary,
      description:
        'It needs the permissions of a redrive, and for a scheduled job WRITE on the schedule. It fails with AMBIGUOUS_JOB if several jobs with the id are unfinished or dead.',
      params: QueueParams,
      querystring: NameQuery,
      body: ChangeJobBody,
      response: { 200: ChangedJob },
    },
  })
}
export const retryJobAtStorage = changingJob(
  'retry',
  'Runs a job now that is dead, in a backoff, or scheduled. A dead one gets all its attempts again.',
)
export const removeJobAtStorage = changingJob(
  'remove',
  'Finishes a job without running it. The signal of a running one aborts at the next renewal of its lock.',
)
export const retryJob = relayed(retryJobAtStorage)
export const removeJob = relayed(removeJobAtStorage)

const PassedOnQuery = Type.Object({ ...NameQuery.properties, ...WriteQuery.properties }, closed)

function pausing(verb: 'pause' | 'resume', summary: string) {
  return metadataRoute({
    name: `${verb}Queue`,
    method: 'POST',
    path: `/queues/:groupId/${verb}`,
    needs: groupPermission('ALTER_CONFIGS'),
    nameInQuery: 'groupId',
    isIdempotent: true,
    mayBePassedOn: true,
    schema: {
      summary,
      params: QueueParams,
      querystring: PassedOnQuery,
      response: {
        200: Type.Object({ isPaused: Type.Boolean({ description: 'whether the queue is paused now' }) }),
      },
    },
  })
}
export const pauseQueue = pausing(
  'pause',
  'Hands out no more jobs. Running ones go on, and new ones are taken.',
)
export const resumeQueue = pausing(
  'resume',
  'Hands out the jobs of a queue again that is paused, or held by a handler.',
)
export const pauseQueueAtStorage = passedOn(pauseQueue, 'passOnPause')
export const resumeQueueAtStorage = passedOn(resumeQueue, 'passOnResume')

export const limitQueue = metadataRoute({
  name: 'limitQueue',
  method: 'POST',
  path: '/queues/:groupId/limits',
  needs: groupPermission('ALTER_CONFIGS'),
  nameInQuery: 'groupId',
  isIdempotent: true,
  mayBePassedOn: true,
  schema: {
    summary: 'Changes the rate and the limits of running jobs, and pins or unpins them.',
    params: QueueParams,
    querystring: NameQuery,
    body: LimitsBody,
    response: {
      200: Type.Object({
        isPinned: Type.Boolean({ description: 'true: creating the queue again changes none of its limits' }),
      }),
    },
  },
})
export const limitQueueAtStorage = passedOn(limitQueue, 'passOnLimits')

export const redriveQueue = metadataRoute({
  name: 'redriveQueue',
  method: 'POST',
  path: '/queues/:groupId/redrive',
  needs: groupPermission('READ'),
  nameInQuery: 'groupId',
  isIdempotent: true,
  schema: {
    summary: 'Gives dead jobs all their attempts again, or drops them.',
    description:
      'One request works for about a second. Repeat it with the `next` of its answer until that is null. Jobs that die after the first request stay dead. It needs READ on the topics of the queue and of its dead letters.',
    params: QueueParams,
    querystring: NameQuery,
    body: RedriveBody,
    response: { 200: Redriven },
  },
})

export const purgeQueue = metadataRoute({
  name: 'purgeQueue',
  method: 'POST',
  path: '/queues/:groupId/purge',
  needs: groupPermission('READ'),
  nameInQuery: 'groupId',
  mayBePassedOn: true,
  schema: {
    summary: 'Drops all unfinished and scheduled jobs of a queue, those of one state, or its dead ones.',
    description:
      'Its events stay in the topic for other readers. `change-jobs` does the same in steps, and takes a filter. It needs READ on the topics, and WRITE on the schedule.',
    params: QueueParams,
    querystring: PassedOnQuery,
    body: PurgeBody,
    response: { 200: Purged },
  },
})
export const purgeQueueAtStorage = passedOn(purgeQueue, 'passOnPurge')

export const deleteQueue = metadataRoute({
  name: 'deleteQueue',
  method: 'DELETE',
  path: '/queues/:groupId',
  needs: rights(({ params, query }) => {
    const group = nameOf(params.groupId, query)
    return [onGroup('DELETE', group), onGroup('ALTER_CONFIGS', group)]
  }),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Deletes a queue, with the topics that it has made and that nobody else reads.',
    params: QueueParams,
    querystring: DeleteQueueQuery,
    response: { 200: DeletedQueue },
  },
})

const OF_METADATA_NODES = { needs: evenIfOpen(METADATA_NODES), nameInQuery: 'groupId' } as const
const NAMED = { params: QueueParams, querystring: NameQuery }

export const resumeCoordinatedQueue = storageRoute({
  ...OF_METADATA_NODES,
  name: 'resumeQueue',
  method: 'POST',
  path: '/share-groups/:groupId/resume',
  schema: {
    ...NAMED,
    summary: 'Ends the hold of a handler.',
  },
})

export const deleteCoordinatedQueue = storageRoute({
  ...OF_METADATA_NODES,
  name: 'deleteQueue',
  method: 'DELETE',
  path: '/share-groups/:groupId',
  isIdempotent: true,
  schema: { ...NAMED, summary: 'Frees the name of a queue.' },
})

export const surveyShareGroup = storageRoute({
  ...OF_METADATA_NODES,
  name: 'surveyShareGroup',
  method: 'GET',
  path: '/share-groups/:groupId',
  schema: {
    ...NAMED,
    summary: 'What decides whether a share group can become a queue.',
    response: { 200: ShareGroupFacts },
  },
})
