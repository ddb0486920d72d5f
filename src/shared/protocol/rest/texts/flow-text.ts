// The words for the jobs of a flow, which commands, console and explanations share.

import { counted } from 'dmq-wire/base/counted'
import type { FlowJob } from 'dmq-wire/rest/flow-schemas'

export function flowStateText({ phase, openChildren, isQueuePaused }: FlowJob): string {
  if (phase === 'available' && isQueuePaused) return 'available, but its queue is paused'
  if (phase === 'blocked' && openChildren > 0)
    return `blocked by ${counted(openChildren, 'child', 'children')}`
  return phase === 'unsent' ? 'not in its queue yet' : phase
}

/** Returns each job with the branch that joins it to its parent, and with how many of its children are left out. */
export function flowLinesOf(
  jobs: readonly FlowJob[],
): { readonly branch: string; readonly job: FlowJob; readonly hidden: number }[] {
  const isLast = (i: number): boolean =>
    jobs.slice(i + 1).find(({ level }) => level <= jobs[i]!.level)?.level !== jobs[i]!.level
  const stems: string[] = []
  return jobs.map((job, i) => {
    stems.length = Math.max(0, job.level - 1)
    const branch = job.level === 0 ? '' : `${stems.join('')}${isLast(i) ? '└─ ' : '├─ '}`
    if (job.level > 0) stems.push(isLast(i) ? '   ' : '│  ')
    return { branch, job, hidden: job.children - job.shownChildren }
  })
}
