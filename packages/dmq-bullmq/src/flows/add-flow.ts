// Adds the trees of FlowProducer, and jobs with the option `parent`.

import { randomUUID } from 'node:crypto'
import type { IQueueBackend, JobJson } from 'bullmq'
import { USUAL_PREFIX } from 'dmq-wire/base/bullmq-names'
import { flowFault } from 'dmq-wire/rest/flow-limits'
import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { QueueError } from '../../../dmq-queue/src/internal.ts'
import { bulkError } from '../bulk-outcomes.ts'
import { requireFit } from '../bulk-size.ts'
import { addOf, delayMsOf, ifFailedOf } from '../job-json.ts'
import type { Link } from '../link.ts'
import { jobKeyOf, queueKeyOf } from '../names.ts'
import { isAboutJob, isRefusal, missingParent, otherParent } from '../refusals.ts'

type Entry = Parameters<IQueueBackend['addFlow']>[0][number]
type Node = { readonly job: JobJson; readonly id: string; readonly queueKey: string; readonly below: Node[] }

/** Returns the way to the queue with this key in BullMQ. */
export type LinkTo = (queueKey: string) => Link

/** Each tree is added whole or not at all. `addLeaf` adds a job that has neither a parent nor children. */
export async function addFlow(
  linkTo: LinkTo,
  entries: readonly Entry[],
  addLeaf: (queueKey: string, job: JobJson, id: string) => Promise<string>,
): Promise<[Error | null, string | number][]> {
  const byKey = new Map<string, Node>()
  const roots: Node[] = []
  const nodes = entries.map(({ jobData: job, jobId: id, prefix = USUAL_PREFIX, queueName }) => {
    const node: Node = { job, id, queueKey: `${prefix}:${queueName}`, below: [] }
    ;(byKey.get(job.parentKey ?? '')?.below ?? roots).push(node)
    byKey.set(`${node.queueKey}:${id}`, node)
    return node
  })
  const outcomes = new Map<Node, string | number>()
  // All are checked before any is added.
  const adds = await Promise.all(
    roots.map(root =>
      root.job.parent || root.below.length > 0
        ? prepared(linkTo, root, outcomes)
        : () => addLeaf(root.queueKey, root.job, root.id),
    ),
  )
  if (roots.length > 1) await requireAllFit(linkTo, nodes)
  const results = await Promise.allSettled(adds.map(add => add()))
  for (const [i, result] of results.entries())
    if (result.status === 'fulfilled') outcomes.set(roots[i]!, result.value)
    // Of a bulk BullMQ drops every error that it is given as a result.
    else if (isAboutJob(result.reason)) outcomes.set(roots[i]!, result.reason.code)
    else throw bulkError(results, result.reason)
  return nodes.map(node => [null, outcomes.get(node) ?? node.id])
}

function requireAllFit(linkTo: LinkTo, nodes: readonly Node[]): Promise<void> {
  return requireFit(
    nodes.map(({ job, id, queueKey }) => ({
      link: linkTo(queueKey),
      add: addOf(job, id),
      which: `named ${JSON.stringify(job.name)}`,
    })),
  )
}

/** Resolves with a function that adds a job to the parent that its options name. */
export function preparedChild(
  linkTo: LinkTo,
  queueKey: string,
  job: JobJson,
  id: string | undefined,
): Promise<() => Promise<string>> {
  // Its parent's leader must know its id, and only the child's own could count one.
  return prepared(linkTo, { job, id: id || randomUUID(), queueKey, below: [] }, new Map())
}

/** `refused` gets the code for each descendant whose id belongs to the child of another job. Its link fails. */
async function prepared(
  linkTo: LinkTo,
  root: Node,
  refused: Map<Node, string | number>,
): Promise<() => Promise<string>> {
  const { parent, parentKey } = root.job
  const all = parent ? [root] : [...root.below]
  const unders = new Map<Node, number>()
  for (const [i, node] of all.entries())
    for (const child of node.below) {
      unders.set(child, i)
      all.push(child)
    }
  const queueKey = parent?.queueKey ?? root.queueKey
  const link = linkTo(queueKey)
  const descendants = all.map(node => descendantOf(linkTo(node.queueKey), node, unders.get(node)))
  const id = `${parent?.id ?? root.id}`
  const fault = flowFault({ queue: link.queue, id }, descendants)
  if (fault !== null) throw new QueueError('INVALID_ARGUMENT', fault)
  await Promise.all([
    // So a bulk adds no flow if the user may not send to one of its queues. A worker adds children under its lock.
    link.claimOf(id) ?? link.jobBytesMax(),
    ...Array.from(new Set(all.map(node => linkTo(node.queueKey))), one => one.ready()),
  ])

  const adoptions = await Promise.all(
    all.map(node => (node.job.opts.jobId ? adoptionOf(linkTo, node) : null)),
  )
  for (const [i, adopts] of adoptions.entries())
    if (adopts === 'refused') refused.set(all[i]!, otherParent('').code)
    else if (adopts !== null) descendants[i]!.adopts = adopts
  if (parent === undefined) {
    const add = { ...asParentOrLeaf(root), bullmqQueue: queueKey, descendants }
    return async () => (await link.change('send', { add })).id!
  }
  return async () => {
    if (refused.has(root)) throw otherParent(parentKey!)
    const { error } = await attachTo(link, { id, bullmqQueue: queueKey, descendants })
    if (error !== undefined) throw missingParent(parentKey!, 'addJob')
    return root.id
  }
}

/** A handler needs no more than its lock. Without that it may go on, as on Redis, but only with its own job: another may have the id by now. */
async function attachTo(link: Link, attach: ChangeOf<'attach'>): Promise<ChangeResult> {
  const claim = link.claimOf(attach.id)
  if (claim === undefined) return link.tryChange('manage', { attach })
  const locked = await link.tryChange('work', { attach: { ...attach, lock: claim.lock } })
  const status = locked.error?.code === 'LOCK_LOST' ? await link.status(attach.id) : null
  if (status === null || status.addedAt !== claim.addedAt) return locked
  return link.tryChange('manage', { attach: { ...attach, runId: status.runId! } })
}

function descendantOf({ queue }: Link, node: Node, under: number | undefined): Descendant {
  const own = { id: node.id, queue, bullmqQueue: node.queueKey, ifFailed: ifFailedOf(node.job.opts) }
  return { ...asParentOrLeaf(node), ...own, ...(under !== undefined && { under }) }
}

/** The delay of a parent begins when its children have finished. */
function asParentOrLeaf({ job, id, below }: Node): ChangeOf<'add'> {
  const add = addOf(job, id)
  if (below.length === 0) return add
  const { deliverAt, sentAt: _, lifo: __, ...rest } = add
  return deliverAt === undefined ? rest : { ...rest, delayMs: delayMsOf(job.opts.delay!) }
}

/** A job that has the id becomes the child, unless it has another parent that is still there. Null: there is none, or it may not be read. */
async function adoptionOf(
  linkTo: LinkTo,
  { job, id, queueKey }: Node,
): Promise<NonNullable<Descendant['adopts']> | 'refused' | null> {
  const unlessRefused = (error: unknown): undefined | Promise<never> =>
    isRefusal(error) ? undefined : Promise.reject(error)
  const known = await linkTo(queueKey).status(id).catch(unlessRefused)
  if (known == null) return null
  const { parent } = known
  if (parent === undefined) return {}
  const isFree =
    jobKeyOf(parent) === job.parentKey ||
    (await linkTo(queueKeyOf(parent)).status(parent.id).catch(unlessRefused)) === null
  return isFree ? { link: parent.link } : 'refused'
}
