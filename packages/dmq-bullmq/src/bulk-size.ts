// The cluster judges each job or tree of a bulk alone. So sizes are checked here first, or a retry would repeat those that fit.

import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import { tooLargeFor } from 'dmq-wire/rest/status-limits'
import { QueueError } from '../../dmq-queue/src/internal.ts'
import type { Link } from './link.ts'

type Add = ChangeOf<'add'>
/** `which` names it for the user. */
type JobOfBulk = { readonly link: Link; readonly add: Add; readonly which: string }

/** The limit of a queue is asked for only before a bulk with a larger job. */
const SMALL_JOB_BYTES = 8 * 1024

export function mayBeTooLarge(add: Add): boolean {
  return bytesOf(add) > SMALL_JOB_BYTES
}

/** Throws unless each job fits into its queue. */
export async function requireFit(all: readonly JobOfBulk[]): Promise<void> {
  for (const { link, add, which } of all) {
    if (!mayBeTooLarge(add)) continue
    const bytes = bytesOf(add)
    const bytesMax = await link.jobBytesMax(bytes)
    if (bytes <= bytesMax) continue
    const what = `no job of the bulk is added, since the one ${which}`
    throw new QueueError('MESSAGE_TOO_LARGE', tooLargeFor(link.queue, what, bytes, bytesMax))
  }
}

/** Returns no less than what the cluster counts for a job. */
function bytesOf({ id = '', name = '', value, fields }: Add): number {
  return 64 + 3 * Buffer.byteLength(id) + Buffer.byteLength(`${name}${value}${fields?.opts ?? ''}`)
}
