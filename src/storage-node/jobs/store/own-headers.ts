// What the queue adds to the data of a job.

import { SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/schedule-headers.ts'
import { NAME_HEADER, RUN_HEADER } from '../../../shared/protocol/rest/status-limits.ts'

/** The most that a run has beyond the data and the id of its job: its headers, and a name. */
export const RUN_BYTES = 4_096
const OWN_HEADERS: ReadonlySet<string> = new Set([
  RUN_HEADER,
  NAME_HEADER,
  ...Object.values(SCHEDULE_HEADERS),
])

export function isOwnHeader(name: string): boolean {
  return OWN_HEADERS.has(name)
}
