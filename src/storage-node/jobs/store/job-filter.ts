// Every search uses this filter, so that it matches the same jobs wherever they are stored.

import { lastSetbackOf } from 'dmq-wire/rest/found-job'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { reasonGroupOf } from '../../../shared/protocol/rest/reason-groups.ts'
import { matcherOf } from '../../../shared/where/where.ts'
import type { Status } from '../rules/status.ts'
import { jobIn } from './changes/steps.ts'
import { wantedKeyOf } from './keys/wanted-key.ts'
import { isOwnHeader } from './own-headers.ts'

/** The parts of a job that a filter looks at. */
export type Searched = Required<KeyAndValue> & {
  readonly id: string | null
  readonly name: string | null
  readonly position: { readonly partition: number | null; readonly offset: number | null }
  readonly reason: string
  readonly isDecoded?: true | undefined
}

/**
 * If `keyHash` is set, only jobs whose key has that hash can match. If `isOnlyKey` is true, the filter tests
 * nothing but the key, so all of those jobs match.
 */
export type JobTest = ((job: Searched) => boolean) & {
  readonly keyHash: number | undefined
  readonly isOnlyKey: boolean
}

/** Returns null if the filter is empty. Throws if `where` cannot be parsed. */
export function jobTestOf(filter: DeadFilter = {}): JobTest | null {
  const { jobName, reason, reasonGroup, search, where } = filter
  const key = wantedKeyOf(filter)
  const isOnlyKey = (jobName ?? reason ?? reasonGroup ?? search ?? where) === undefined
  if (isOnlyKey && key === null) return null
  const matches = where === undefined ? () => true : matcherOf(where)
  const test = (job: Searched): boolean =>
    (key === null || (job.key !== null && key.is(job.key))) &&
    (jobName === undefined || job.name === jobName) &&
    (reason === undefined || hasReason(job, reason)) &&
    (reasonGroup === undefined || reasonGroupOf(job.reason) === reasonGroup) &&
    (search === undefined || hasText(job, search)) &&
    matches(job.isDecoded ? (job.value?.toString() ?? null) : job.value)
  return Object.assign(test, { keyHash: key?.hash, isOnlyKey })
}

function hasReason({ reason }: Searched, wanted: string): boolean {
  return reason.includes(wanted) || (wanted.includes('<') && reasonGroupOf(reason) === wanted)
}

/**
 * The headers that the queue adds are skipped, because they are full of digits and would match any number.
 */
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

/**
 * `data` is the record with the key, value and headers of the job, or null if that record has been deleted.
 */
export function searchedIn(
  {
    id,
    formerId = id,
    name,
    position,
    failures,
    postponed,
    isDecoded,
  }: Pick<Status, 'id' | 'formerId' | 'name' | 'position' | 'failures' | 'postponed' | 'isDecoded'>,
  data: KeyAndValue | null,
): Searched {
  return {
    id: formerId,
    name: name ?? null,
    position: position ?? { partition: null, offset: null },
    reason: lastSetbackOf({ failures, postponed })?.reason ?? '',
    isDecoded,
    ...jobIn(data),
  }
}
