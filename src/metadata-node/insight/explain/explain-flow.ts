// Why a parent has long waited for its children.

import type { FlowJob } from 'dmq-wire/rest/flow-schemas'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import { durationText } from '../../../shared/base/duration.ts'
import { advice, dmq } from './advice.ts'
import type { Finding } from './finding.ts'
import { finding } from './finding.ts'
import { command, contentText, many, shownName } from './queue-words.ts'

/** Many flows take minutes, so the whole cluster tells only of a parent that has waited for this long. */
export const PARENT_LATE_MS = 3_600_000

/** `jobs`: the tree of the parent that has waited longest. `queue`: that of {@link awaitedIn}; null: it is missing, or may not be seen. */
export type KnownFlow = { readonly jobs: readonly FlowJob[]; readonly queue: QueueRow | null }

/** Returns the descendant at the end of what the first job waits for. One that has failed or is missing goes before one that moves. */
export function awaitedIn(jobs: readonly FlowJob[]): FlowJob | undefined {
  const path: FlowJob[] = []
  const awaited = jobs.filter(job => {
    path.length = job.level
    const isBelowWaiting = path.length > 0 && path.every(({ phase }) => phase === 'blocked')
    path.push(job)
    return (
      isBelowWaiting &&
      job.isAwaited &&
      !(job.phase === 'blocked' && job.shownChildren > 0 && job.openChildren > 0)
    )
  })
  return awaited.find(({ phase }) => ['dead', 'removed', 'unsent'].includes(phase)) ?? awaited[0]
}

export function waitingParent(queue: QueueRow, lateMs: number, known?: KnownFlow): Finding[] {
  const { parents = 0, oldestParentMs = 0 } = queue.ofStatuses?.flows ?? {}
  if (oldestParentMs <= lateMs) return []
  const what = `a job of ${shownName(queue)} has waited ${durationText(oldestParentMs)} for its children: the queue has ${many(parents, 'waiting parent')}`
  const [parent] = known?.jobs ?? []
  const child = known && awaitedIn(known.jobs)
  if (parent === undefined || child === undefined)
    return [
      finding('FLOW_WAITS', what, { remedy: advice`${command('explain queue', queue)} names the child` }),
    ]
  const { id } = parent
  const hasFailed = child.phase === 'dead' || child.phase === 'removed'
  const why = `${jobText(parent)} waits for ${jobText(child)} in ${child.displayName}, ${whyNotDone(child, known!.queue)}`
  const remedy = hasFailed
    ? advice`when that is fixed: ${command('job retry', queue, [id])}. To give up: ${command('job cancel-flow', queue, [id])}`
    : advice`${dmq('explain queue', [child.displayName])} says more, and ${command('job show', queue, [id])} shows the flow`
  return [finding('FLOW_WAITS', what, { because: [finding('CHILD_WAITS', why)], remedy })]
}

function jobText({ id, name }: FlowJob): string {
  return `${name ? `${contentText(name)} with ` : 'the job with '}the id ${contentText(id)}`
}

function whyNotDone({ phase, reason }: FlowJob, queue: QueueRow | null): string {
  const failure = reason ? `: ${reason.split('\n', 1)[0]}` : ''
  if (phase === 'dead') return `which is dead${failure}`
  if (phase === 'removed') return `which has failed and is gone${failure}`
  if (phase === 'unsent')
    return `which that queue has not taken${queue === null ? ': there is no such queue' : ' yet'}`
  if (phase === 'unknown') return 'whose queue does not answer, or may not be read'
  if (phase === 'retrying') return `which is in a backoff${failure}`
  if (phase === 'blocked') return 'which is blocked by its key, or by children of its own'
  if (phase !== 'available' || queue === null) return `which is ${phase}`
  if (queue.isPaused) return 'which is available in a queue that is paused'
  if (queue.limitedBy) return 'which is available in a queue that is at a limit'
  return queue.running === 0
    ? 'which is available, and no worker takes a job there'
    : `which is one of ${many(queue.available, 'available job')} there`
}

export function unsentFlows(queue: QueueRow): Finding[] {
  return (queue.ofStatuses?.flows?.unsent ?? []).map(({ queue: other, count, reason }) => {
    const untold = `${shownName(queue)} cannot tell it of ${many(count, 'job')}`
    if (other === null || reason === null)
      return finding('FLOW_WAITS', `flows wait for a queue that the caller may not see: ${untold}`, {
        remedy: advice`ask an administrator to run: ${command('explain queue', queue)}`,
      })
    return finding('FLOW_WAITS', `flows wait for the queue ${other}: ${untold}`, {
      because: [finding('CHILD_WAITS', reason)],
      remedy: advice`they go on when it is served: ${dmq('explain queue', [other])}. If it was deleted: ${dmq('queue create', [other])}`,
    })
  })
}
