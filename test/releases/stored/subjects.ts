import { bucketBackup, folderBackup } from './backups.ts'
import { bullMqQueue } from './bullmq.ts'
import { directJobs, fairKeys } from './direct-jobs.ts'
import { bullMqFlows, flows } from './flows.ts'
import { jobControl, jobs } from './jobs.ts'
import { QUEUE_STATES } from './queue-states.ts'
import { groupsAndRecords, tiers, transactionalIds } from './records.ts'
import { isStoredAt, resting, type Scene, type Subject } from './scene.ts'
import { schemas } from './schemas.ts'
import { shareGroups } from './share-groups.ts'
import { settings, topics } from './topics.ts'
import { trackedJobs } from './tracked-jobs.ts'

const OF_QUEUES = [trackedJobs, bullMqQueue, directJobs, fairKeys, flows, bullMqFlows, ...QUEUE_STATES].map(
  resting,
)
const OF_FIRST_QUEUES = [jobs, jobControl].map(resting)

/** In the order in which they are written. Whatever a release learns to store gets a subject here. */
const LIVE = [
  topics,
  settings,
  groupsAndRecords,
  transactionalIds,
  tiers,
  ...OF_FIRST_QUEUES,
  schemas,
  ...OF_QUEUES,
  shareGroups,
]

const BACKUPS = [
  folderBackup([groupsAndRecords, tiers, ...OF_FIRST_QUEUES, schemas, ...OF_QUEUES, shareGroups]),
  bucketBackup,
]

export function subjectsAt(level: number, { withBackups }: { withBackups: boolean }): Subject[] {
  return [...LIVE, ...(withBackups ? BACKUPS : [])].filter(one => isStoredAt(level, one))
}

export async function contentsOf(
  scene: Scene,
  subjects: readonly Subject[],
): Promise<Record<string, unknown>> {
  const contents: Record<string, unknown> = {}
  for (const { name, read } of subjects) contents[name] = JSON.parse(JSON.stringify(await read(scene)))
  return contents
}
