// Describes the headers that the queue adds to the data of a job.

import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { NAME_HEADER, RUN_HEADER } from 'dmq-wire/rest/status-limits'

/**
 * The record of a run needs at most this many bytes for its headers and the job's name, in addition to the
 * job's data and id.
 */
export const RUN_BYTES = 4_096
const OWN_HEADERS: ReadonlySet<string> = new Set([
  RUN_HEADER,
  NAME_HEADER,
  ...Object.values(SCHEDULE_HEADERS),
])

export function isOwnHeader(name: string): boolean {
  return OWN_HEADERS.has(name)
}
