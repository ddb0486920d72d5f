import type { KeyAndValue } from '../../shared/protocol/kafka/records.ts'
import type { DeadFilter } from '../../shared/protocol/rest/letter-schemas.ts'
import { reasonGroupOf } from '../../shared/protocol/rest/reason-groups.ts'
import { bytesOf } from '../../shared/protocol/rest/record-line.ts'
import type { AnyJob } from '../../shared/protocol/rest/tracked-as-found.ts'
import { isOwnHeader } from '../delivery/tracked/own-headers.ts'
import { matcherOf } from '../topics/where.ts'
import { jobNameOf } from './job-id.ts'

// One rule for what a search finds, whichever source has the job.

/** The parts of a job that a filter looks at. */
type Searched = Required<KeyAndValue> & {
  readonly id: string | null
  readonly name: string | null
  readonly position: { readonly partition: number | null; readonly offset: number | null }
  readonly reason: string
}

/** `key`: no job with another key passes it. */
export type JobTest = ((job: Searched) => boolean) & { readonly key?: string | undefined }

/** Null: the filter is empty. Throws if `where` cannot be read. */
export function jobTestOf({ jobName, key, reason, search, where }: DeadFilter = {}): JobTest | null {
  if ((jobName ?? key ?? reason ?? search ?? where) === undefined) return null
  const matches = where === undefined ? () => true : matcherOf(where)
  const keyBytes = bytesOf(key ?? null)
  const test = (job: Searched): boolean =>
    (keyBytes === null || job.key?.equals(keyBytes) === true) &&
    (jobName === undefined || job.name === jobName) &&
    (reason === undefined || hasReason(job, reason)) &&
    (search === undefined || hasText(job, search)) &&
    matches(job.value)
  return Object.assign(test, { key })
}

function hasReason({ reason }: Searched, wanted: string): boolean {
  return reason.includes(wanted) || (wanted.includes('<') && reasonGroupOf(reason) === wanted)
}

/** The headers that the queue adds are full of digits, and would match any search for a number. */
function hasText({ id, name, position, reason, key, value, headers }: Searched, text: string): boolean {
  const own = headers.filter(header => !isOwnHeader(header.name)).map(header => header.value)
  const isMadeUp = id === `${position.partition}-${position.offset}`
  const parts = [isMadeUp ? null : id, name, reason, key, value, ...own]
  return (
    text === id ||
    text === `${position.partition}:${position.offset}` ||
    parts.some(part => part?.includes(text) === true)
  )
}

export function searchedOf({ id, status, partition, offset, reason, record }: AnyJob): Searched {
  const headers = (record?.headers ?? []).map(({ name, value }) => ({ name, value: bytesOf(value) }))
  return {
    id,
    name: status?.name ?? jobNameOf(headers),
    position: { partition, offset },
    reason: reason ?? '',
    key: bytesOf(record?.key ?? null),
    value: bytesOf(record?.value ?? null),
    headers,
  }
}
