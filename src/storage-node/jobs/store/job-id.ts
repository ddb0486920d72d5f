import { firstCharacters } from 'dmq-wire/base/characters'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { NAME_HEADER, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { fingerprint } from '../../../shared/io/fingerprint.ts'
import type { Position } from '../rules/attempt.ts'
import { ASIDE_PREFIX } from '../rules/names.ts'
import { idBeside } from '../rules/status.ts'

export type Headers = readonly { readonly name: string; readonly value: unknown }[]

/** Returns the value of the last header with this name, as text. */
export function headerText(headers: Headers, name: string): string | undefined {
  const value = headers.findLast(header => header.name === name)?.value
  return typeof value === 'string' || Buffer.isBuffer(value) ? value.toString() : undefined
}

/**
 * Returns the id of a job as its handler sees it. A record from an ordinary Kafka producer has no id header,
 * and is named by its partition and offset.
 */
export function jobIdOf(headers: Headers, { partition, offset }: Position): string {
  return headerText(headers, SCHEDULE_HEADERS.id) ?? `${partition}-${offset}`
}

/** All records of one job have the same run id, as do its status and its dead letters. */
export function runIdIn(headers: Headers, position: Position): string {
  const runId = headerText(headers, SCHEDULE_HEADERS.runId) ?? jobIdOf(headers, position)
  return firstCharacters(runId, STATUS_LIMITS.runIdLength)
}

export function jobNameOf(headers: Headers): string | null {
  return headerText(headers, NAME_HEADER) ?? null
}

/** Returns true if a status with `id` can belong to the record with `recordId` at this position. */
export function isStatusIdOf(id: string, recordId: string, position: Position): boolean {
  return id === recordId || id === idBeside(recordId, position)
}

/** This length leaves space for the prefix and a fingerprint within the maximum length of an id. */
const RUN_ID_KEPT = 400

/**
 * Returns the row name of a job that is set aside, which means that another job with the same id has the row
 * that is named after that id.
 */
export function asideIdOf(runId: string): string {
  if (runId.length <= RUN_ID_KEPT) return `${ASIDE_PREFIX}${runId}`
  return `${ASIDE_PREFIX}${runId.slice(0, RUN_ID_KEPT).toWellFormed()}~${fingerprint(runId)}`
}
