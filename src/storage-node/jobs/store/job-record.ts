// Represents a job as a Kafka record. Dead letters have this form, and so do the records that older releases
// wrote to the queue's topic for each run of a job.

import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { OwnSettings } from 'dmq-wire/rest/new-job-schemas'
import { ATTEMPTS_MARK, DEAD_MARK, FLOW_HEADER, NAME_HEADER, RUN_HEADER } from 'dmq-wire/rest/status-limits'
import { validatorFor } from '../../../shared/http/validation.ts'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import { isDeadLetterHeader } from '../../../shared/protocol/kafka/dead-letter.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { headerIn } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { Position } from '../rules/attempt.ts'
import { givenIdOf, runIdOfJob } from '../rules/names.ts'
import { isInFlow, type Status } from '../rules/status.ts'
import { keyError } from './changes/add.ts'
import type { Headers } from './job-id.ts'

/**
 * `isFirst` marks the first run of a job, which is the only one that other queues on the same topic consume.
 * `isRedriven` marks a dead letter that was sent again as a new record.
 */
export type RunHeader = {
  readonly run: string
  readonly addedAt: number
  readonly revision: number
  readonly isFirst: boolean
  readonly isRedriven: boolean
}

export function parseRunHeader(text: string): RunHeader {
  const [run = '', addedAt, revision, ...marks] = text.split(' ')
  return {
    run,
    addedAt: Number(addedAt) || 0,
    revision: Number(revision) || 0,
    isFirst: marks.includes('first'),
    isRedriven: marks.includes('redriven'),
  }
}

const SETTINGS_MARK = ' settings='
const checkSettings = validatorFor(OwnSettings, 'body')

/**
 * Carries the attempts of earlier runs. A queue counts the deliveries of each record, but a dead letter has
 * to show the attempts of the whole job.
 */
function attemptsMarkOf({ list, attempts }: Status): string {
  return list === 'failed' || attempts === 0 ? '' : ATTEMPTS_MARK + attempts
}

/**
 * The record carries the job's settings, because a dead letter may outlast the job's status, and a backup may
 * contain a record without its status.
 */
function settingsMarkOf({ priority, attemptsMax: attempts, backoff }: Status): string {
  const json = JSON.stringify({ priority: priority || undefined, attempts, backoff } satisfies Record<
    keyof OwnSettings,
    unknown
  >)
  return json === '{}' ? '' : SETTINGS_MARK + json
}

/**
 * Parses the job settings in the run header of a record or a dead letter. They are validated, because any
 * producer may have written that header.
 */
export function settingsIn(header: string, queue: { readonly rules: ShareRules }): OwnSettings {
  const json = header.split(SETTINGS_MARK)[1]?.split(' ')[0]
  if (json === undefined) return {}
  try {
    const settings: OwnSettings = JSON.parse(json)
    if (checkSettings(settings) !== true) return {}
    // The queue may now reject a setting that it accepted when the job was sent.
    return Object.fromEntries(
      Object.entries(settings).filter(([name, value]) => keyError(queue, { [name]: value }) === null),
    )
  } catch {
    return {}
  }
}

/**
 * Returns the run header of a record in a queue's topic, or null if it has none. The header is ignored in a
 * dead letter that a client has written back. That record is a new job, and would otherwise be mistaken for a
 * duplicate of the run that died.
 */
export function runHeaderAmong(headers: Headers): string | null {
  const at = headers.findLastIndex(({ name }) => name === RUN_HEADER)
  const value = headers[at]?.value
  if (typeof value !== 'string') return null
  return value.endsWith(DEAD_MARK) || headers.findLastIndex(isDeadLetterHeader) > at ? null : value
}

/**
 * Returns the name of the run that a record represents. A record that was not sent as a job is named by its
 * partition and offset.
 */
export function runAt(header: string | null, { partition, offset }: Position): string {
  return header === null ? `@${partition}-${offset}` : parseRunHeader(header).run
}

/** Builds a self-contained record of the job from its status and its data. */
export function recordOfJob(status: Status, data: KeyAndValue): KeyAndValue {
  const { run, addedAt, revision } = status
  const own = [
    {
      name: RUN_HEADER,
      value: `${run} ${addedAt} ${revision}${attemptsMarkOf(status)}${settingsMarkOf(status)}${status.list === 'failed' ? DEAD_MARK : ''}`,
    },
    ...jobHeadersOf(status),
    ...(status.list === 'failed' && isInFlow(status) ? [{ name: FLOW_HEADER, value: 'true' }] : []),
    { name: SCHEDULE_HEADERS.id, value: givenIdOf(status) },
  ]
  return {
    key: headerIn(data, SCHEDULE_HEADERS.key),
    value: data.value,
    headers: [
      ...(data.headers ?? []).filter(header => header.name !== SCHEDULE_HEADERS.key),
      ...own.map(({ name, value }) => ({ name, value: Buffer.from(value) })),
    ],
  }
}

/** Returns the headers that describe a job to its worker, except for the header with its id. */
export function jobHeadersOf(status: Status): { name: string; value: string }[] {
  const { name, addedAt, firstDueAt = addedAt } = status
  return [
    ...(name === undefined ? [] : [{ name: NAME_HEADER, value: name }]),
    { name: SCHEDULE_HEADERS.runId, value: runIdOfJob(status) },
    { name: SCHEDULE_HEADERS.dueAt, value: `${firstDueAt}` },
  ]
}
