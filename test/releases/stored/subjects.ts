import { bucketBackup, folderBackup } from './backups.ts'
import { bullMqQueue } from './bullmq.ts'
import { jobControl, jobs } from './jobs.ts'
import { groupsAndRecords, tiers, transactionalIds } from './records.ts'
import type { Scene, Subject } from './scene.ts'
import { schemas } from './schemas.ts'
import { settings, topics } from './topics.ts'
import { trackedJobs } from './tracked-jobs.ts'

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
]
const BACKUPS = [
  folderBackup([groupsAndRecords, tiers, jobs, jobControl, schemas, trackedJobs, bullMqQueue]),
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
