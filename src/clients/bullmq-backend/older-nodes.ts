// Below `metadata.version` 20, a node refuses a whole request for one flow, `lifo` or metric, and other jobs share that request.

import type { Claim } from './claims.ts'
import type { Link } from './link.ts'

/** Returns fields that a request can do without, if the cluster is known to take them. Only a user who may send can ask. */
export async function ifKnown<const Fields>(link: Link, fields: Fields): Promise<Fields | undefined> {
  return link.nodes.cluster.hasFlows || (await link.jobBytesMax()) !== null ? fields : undefined
}

/**
 * Asks each queue once, so that a bulk adds no flow if the user may not send to one of its queues. A mere worker may not ask, but the
 * lock of its job `id` has a limit only if the cluster has flows. `what` ends with its verb.
 */
export async function requireFlows(link: Link, what: string, id?: string): Promise<void> {
  const limit = (id === undefined ? null : link.claimOf(id)?.resultBytesMax) ?? (await link.jobBytesMax())
  if (limit === null) await link.call('send', () => link.nodes.cluster.requireFlows(link.queue, what))
}

/** True also for the job of another process, whose lock tells nothing of the cluster. */
export function takesMetrics(claim: Claim | undefined): boolean {
  return claim?.resultBytesMax !== null
}
