// The limits of a flow, which libraries and nodes check alike. It stands apart from the schemas, so that a worker loads no schema library.

/** Of the descendants that one call adds. A job can get any number of children in several calls. */
export const FLOW_LIMITS = { jobs: 20_000, bytes: 16 * 1024 * 1024, levels: 100, queues: 100 } as const

export const IF_FAILED = ['failParent', 'wait', 'ignore', 'runParent', 'drop'] as const
export const CHILD_STATES = ['open', 'completed', 'ignored', 'failed'] as const
export type ChildState = (typeof CHILD_STATES)[number]

/** `under`: the index of its parent among the descendants. Left out: it is a child of the job itself. */
type Descendant = { readonly queue: string; readonly id: string; readonly under?: number | undefined }

/** Counts the levels below a job. */
export function levelsOf(all: readonly Descendant[]): number {
  const levels: number[] = []
  for (const { under } of all) levels.push(1 + (levels[under ?? -1] ?? 0))
  return levels.reduce((most, level) => Math.max(most, level), 0)
}

/** Returns why a job cannot get these descendants in one call; null: it can. */
export function flowFault(
  job: { readonly queue: string; readonly id?: string | undefined },
  all: readonly Descendant[],
): string | null {
  const inParts = 'Let its handler add them in parts'
  if (all.length > FLOW_LIMITS.jobs)
    return `the flow has ${all.length} descendants, and one call may add ${FLOW_LIMITS.jobs}. ${inParts}`
  const early = all.findIndex(({ under = -1 }, i) => under >= i)
  if (early >= 0)
    return `the descendant at index ${early} is under ${all[early]!.under}; expected an earlier one`
  const levels = levelsOf(all)
  if (levels > FLOW_LIMITS.levels)
    return `the flow has ${levels} levels of children, and one call may add ${FLOW_LIMITS.levels}. ${inParts}`
  const queues = new Set(all.map(({ queue }) => queue)).size
  if (queues > FLOW_LIMITS.queues) return tooManyQueues(queues)
  const names = new Set(job.id === undefined ? [] : [`${job.queue} ${job.id}`])
  for (const { queue, id } of all)
    if (names.size === names.add(`${queue} ${id}`).size)
      return `the flow has the id ${JSON.stringify(id)} twice in the queue ${queue}. A job has one parent, and cannot wait for itself: give each its own id`
  const bytes = new TextEncoder().encode(JSON.stringify(all)).length
  if (bytes <= FLOW_LIMITS.bytes) return null
  return `the descendants take ${bytes} bytes, and one call may add ${FLOW_LIMITS.bytes}. ${inParts}`
}

export function tooManyQueues(count: number): string {
  return `the descendants of the job would be in ${count} queues; the limit is ${FLOW_LIMITS.queues}`
}
