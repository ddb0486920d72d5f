import { bucketBackup, folderBackup } from './backups.ts'
import { bullMqQueue } from './bullmq.ts'
import { directJobs, fairKeys } from './direct-jobs.ts'
import { bullMqFlows, flows } from './flows.ts'
import { jobControl, jobs } from './jobs.ts'
import { QUEUE_STATES } from './queue-states.ts'
import { groupsAndRecords, tiers, transactionalIds } from './records.ts'
import { resting, type Scene, type Subject } from './scene.ts'
import { schemas } from './schemas.ts'
import { shareGroups } from './share-groups.ts'
import { settings, topics } from './topics.ts'
import { trackedJobs } from './tracked-jobs.ts'

const OF_DIRECT_QUEUES = [directJobs, fairKeys, flows, bullMqFlows].map(resting)
/** In the order in which they are written. Whatever a release learns to store gets a subject here. */
const LIVE = [
  topics,
  settings,
  groupsAndRecords,
  transactionalIds,
  tiers,
  jobs,
  jobControl,
  schemas,
  trackedJobs,
  bullMqQueue,
  ...OF_DIRECT_QUEUES,
  ...QUEUE_STATES,
  shareGroups,
]
const BACKUPS = [
  folderBackup([
    groupsAndRecords,
    tiers,
    jobs,
    jobControl,
    schemas,
    trackedJobs,
    bullMqQueue,
    ...OF_DIRECT_QUEUES,
    ...QUEUE_STATES,
    shareGroups,
  ]),
  bucketBackup,
]

export function subjectsAt(level: number, { withBackups }: { withBackups: boolean }): Subject[] {
  return [...LIVE, ...(withBackups ? BACKUPS : [])].filter(({ since }) => since <= level)
}

export async function contentsOf(
  scene: Scene,
  subjects: readonly Subject[],
): Promise<Record<string, unknown>> {
  const contents: Record<string, unknown> = {}
  for (const { name, read } of subjects) contents[name] = JSON.parse(JSON.stringify(await read(scene)))
  return contents
}
