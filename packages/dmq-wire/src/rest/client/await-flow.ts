import { counted } from '../../base/counted.ts'
import type { AwaitedChange, AwaitedFlow, Pending } from '../pending-schemas.ts'
import { RequestFailed } from './request-failed.ts'

/** A queue that is full or missing, and takes nothing for so long, is not about to. */
const STUCK_MS = 3_000

/**
 * Resolves when all queues of a flow have applied a change, however long the cluster works on that. It throws `FLOW_INCOMPLETE`
 * once a queue has been without a leader for `patienceMs`, or is stuck.
 */
export async function awaitFlow(
  first: Pending | undefined,
  ask: (body: { readonly awaited: AwaitedChange }) => Promise<AwaitedFlow>,
  patienceMs: number,
  clock: { now(): number },
): Promise<void> {
  let movedAt = clock.now()
  let least = Number.POSITIVE_INFINITY
  for (let pending = first; pending !== undefined;) {
    const { awaited, count, fault, isStuck, isForbidden }: Pending = pending
    if (isForbidden) throw incomplete(`but not all of it may be done: ${fault}`)
    if (
      fault !== undefined &&
      clock.now() - movedAt >= (isStuck ? Math.min(STUCK_MS, patienceMs) : patienceMs)
    )
      throw incomplete(`but ${counted(count, 'job')} of its flow did not hear of it: ${fault}. ${GOES_ON}`)
    const response = await ask({ awaited }).catch(cause => {
      throw incomplete(
        `but it is not known whether all queues of its flow have it: ${cause.message}. ${GOES_ON}`,
        cause,
      )
    })
    pending = response.pending
    if (fault === undefined || count < least) movedAt = clock.now()
    least = fault === undefined ? Number.POSITIVE_INFINITY : Math.min(least, count)
  }
}

const GOES_ON = 'The cluster finishes that by itself'

function incomplete(rest: string, cause?: unknown): RequestFailed {
  return new RequestFailed('FLOW_INCOMPLETE', `the change is stored, ${rest}`, undefined, { cause })
}
