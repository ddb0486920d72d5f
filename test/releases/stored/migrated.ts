// What a queue that kept its jobs in its topic has to show after its migration. Each function takes what either release has read.

const idOf = ({ id, record }: any) =>
  id ?? record.headers.findLast(({ name }: any) => name === 'dmq-job-id')?.value

function contentOf(job: any) {
  const { key, value, headers } = job.record
  return { id: idOf(job), key, value, own: headers.filter(({ name }: any) => !name.startsWith('dmq-')) }
}

/** For the route that lists jobs as records. They lose their positions, and one that was running waits until its lock has ended. */
export function unfinishedJobs({ jobs }: any): unknown[] {
  const all = jobs.map((job: any) => {
    const { state, sentAt, deliveryCount, until, failure } = job
    const isRunning = state === 'running'
    return {
      ...contentOf(job),
      ...(sentAt !== undefined && { sentAt }),
      // A share group has not known that a record is blocked before it had met it.
      state: isRunning ? 'waiting' : state === 'blocked' ? 'available' : state,
      attempts: deliveryCount - Number(isRunning),
      until,
      failure,
    }
  })
  return all.sort((a: any, b: any) => a.value.localeCompare(b.value))
}

/** For the route that has listed the topic of the dead letters, with its offsets and times. */
export function deadJobs({ letters }: any): unknown[] {
  return letters.map((job: any) => ({ ...contentOf(job), attempts: job.deliveryCount, reason: job.reason }))
}

/** For lists by state, with one job that was active. It is delayed until its lock has ended, or waits if a backup had no lock. `changed`: its fields that tell that. */
export function withoutActive(
  lists: Record<string, any[]>,
  isMeant: (job: any) => boolean,
  changed: string[],
): unknown {
  const others = Object.entries(lists).map(([state, jobs]) => [state, jobs.filter(job => !isMeant(job))])
  const meant = Object.values(lists).flat().filter(isMeant)
  const kept = meant.map(job =>
    Object.fromEntries(Object.entries(job).filter(([name]) => !changed.includes(name))),
  )
  return { ...Object.fromEntries(others), active: kept }
}

/** For a schedule. The delayed record of a unique job is written again. */
export function withoutTimesOfWriting(schedule: any): unknown {
  return { ...schedule, jobs: schedule.jobs.map(({ scheduledAt: _, ...record }: any) => record) }
}
