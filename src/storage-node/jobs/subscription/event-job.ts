// What a queue makes of an event, by its `where` and its `keyBy`. No event is dropped because it cannot be understood.

import { DmqError } from 'dmq-wire/base/errors'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { RecentMap } from '../../../shared/base/recent-map.ts'
import type { SubscriptionRules } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { contentBytes } from '../../../shared/protocol/kafka/records.ts'
import type { Path } from '../../../shared/schemas/quantities.ts'
import { parsedJson } from '../../../shared/where/comparison.ts'
import { keyAt, keyOfValue } from '../../../shared/where/field-key.ts'
import { jsonMatcherOf, type MatchesJson, pathIn, pathsIn } from '../../../shared/where/where.ts'
import { NO_KEY } from '../rules/keys/lane.ts'
import type { Status } from '../rules/status.ts'
import { keyHashOfBytes } from '../store/changes/steps.ts'
import type { DecodedValue, Event, Topics } from './topics.ts'

/** `paths`: those that `matches` compares. */
export type Selection = {
  readonly matches: MatchesJson | null
  readonly paths: readonly Path[]
  readonly keyBy: Path | null
}

const NO_SELECTION: Selection = { matches: null, paths: [], keyBy: null }

/** `fault`: the job is dead from the start, for this reason. `lacksSchema`: a later read may decode it. */
export type EventJob = Pick<Event, 'key' | 'value' | 'headers'> &
  Pick<Status, 'undecoded' | 'isDecoded'> & { readonly fault?: string; readonly lacksSchema?: true }

/** Throws if a config cannot be read. Kafka's tools can set them past the checks of a creation. */
export function selectionOf({ where, keyBy }: Pick<SubscriptionRules, 'where' | 'keyBy'>): Selection {
  const name = JSON.stringify([where, keyBy])
  return SELECTIONS.get(name) ?? SELECTIONS.set(name, newSelection(where, keyBy))
}

const SELECTIONS = new RecentMap<string, Selection>(256)

function newSelection(where: string, keyBy: string): Selection {
  const path = keyBy === '' ? null : pathIn(keyBy)
  if (keyBy !== '' && path === null)
    throw new DmqError('INVALID_CONFIG', 'its keyBy is not the path of a field')
  return {
    matches: where === '' ? null : jsonMatcherOf(where),
    paths: where === '' ? [] : pathsIn(where),
    keyBy: path,
  }
}

/** `takesAsItIs`: neither `where` nor `keyBy` applies to this event. */
export async function jobsOf(
  topics: Topics,
  { name }: Topic,
  events: readonly Event[],
  selection: Selection,
  takesAsItIs = (_: Event) => false,
): Promise<(EventJob | null)[]> {
  const decoded = await topics.decode(name, events, selection.paths)
  return events.map((event, i) => jobOf(event, decoded[i]!, takesAsItIs(event) ? NO_SELECTION : selection))
}

export function hashOfKey(key: Buffer | null): number {
  return key === null ? NO_KEY : keyHashOfBytes(key)
}

/** Returns the key under which an event is parked, which is the same at each read. Null: that depends on a schema which is missing. */
export function parkingKeyOf(
  { keyBy }: Pick<SubscriptionRules, 'keyBy'>,
  event: Event,
  job: EventJob,
): number | null {
  if (keyBy === '') return hashOfKey(event.key)
  return job.lacksSchema ? null : hashOfKey(job.key)
}

/** Null: the event does not match. A tombstone has no fields, so it keeps the key of its record. */
export function jobOf(event: Event, decoded: DecodedValue, { matches, keyBy }: Selection): EventJob | null {
  const { headers, unreadable } = event
  const ownKey = keyBy === null || event.value === null ? event.key : null
  const lost = (fault: string): EventJob => ({
    key: null,
    value: null,
    headers: [],
    undecoded: 'lost',
    fault,
  })
  const undecoded = (fault?: string): EventJob =>
    tooLarge(event) === null
      ? { key: ownKey, value: event.value, headers, undecoded: 'kept', ...(fault !== undefined && { fault }) }
      : lost(tooLarge(event)!)
  if (unreadable !== undefined) return lost(`its batch cannot be read: ${unreadable}`)
  const needsFields = matches !== null || keyBy !== null
  // Any bytes may look as if they named a schema. Where nothing says that they should be JSON, the worker decides.
  if (decoded !== null && 'fault' in decoded)
    return {
      ...undecoded(
        decoded.hasSubject || needsFields ? `its value cannot be decoded: ${decoded.fault}` : undefined,
      ),
      lacksSchema: true,
    }

  const value = decoded === null ? event.value : Buffer.from(decoded.json)
  const json = needsFields && value !== null ? parsedJson(decoded?.json ?? value.toString()) : null
  if (matches !== null && json === undefined)
    return undecoded('its value is not JSON, so where cannot be applied to it')
  try {
    if (matches !== null && !matches(json, decoded !== null, decoded?.quantities)) return null
  } catch (error) {
    if (error instanceof DmqError) return undecoded(error.message)
    throw error
  }
  const job = { key: keyBy === null || value === null ? ownKey : keyAt(json, keyBy), value, headers }
  return tooLarge(job) === null
    ? { ...job, ...(decoded !== null && { isDecoded: true }) }
    : undecoded(tooLarge(job)!)
}

/** Returns the job of an event with the key that another `keyBy` gives it. */
export function keyedBy(keyBy: string, event: Event, job: EventJob): EventJob {
  const path = keyBy === '' ? null : pathIn(keyBy)
  return { ...job, key: path === null || event.value === null ? event.key : keyOfValue(job.value, path) }
}

function tooLarge(job: Pick<Event, 'key' | 'value' | 'headers'>): string | null {
  const bytes = contentBytes(job)
  return bytes <= STATUS_LIMITS.jobBytes
    ? null
    : `its event has ${bytes} bytes, and a job may have ${STATUS_LIMITS.jobBytes}. Read it with a consumer of the topic`
}
