// Jobs as a test sees them.

import { bodyIn } from 'dmq-wire/base/body-text'
import { printable } from 'dmq-wire/base/printable'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { foundJobOf } from 'dmq-wire/rest/found-job'
import type { ShownRecord } from 'dmq-wire/rest/letter-schemas'
import { whyStopped } from 'dmq-wire/rest/queue-counts'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { RUN_HEADER } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { DEAD_LETTER_HEADERS, isDeadLetterHeader } from '../shared/protocol/kafka/dead-letter.ts'
import type { DeadLetter, JobContent, StoredRecord, UnfinishedJob } from './types.ts'

const SHOWN_MAX = 10
const SHOWN_LENGTH = 200
/** A test compares the headers that it has sent. */
const ADDED_HEADERS: readonly string[] = [
  SCHEDULE_HEADERS.id,
  SCHEDULE_HEADERS.runId,
  SCHEDULE_HEADERS.dueAt,
  RUN_HEADER,
]

type Texts = Pick<StoredRecord, 'key' | 'value' | 'headers'>

function textOf(content: Content): string | null {
  return bytesOf(content)?.toString() ?? null
}

function textsOf({ key, value, headers }: Pick<ShownRecord, 'key' | 'value' | 'headers'>): Texts {
  const named = headers.map(({ name, value }) => [name, textOf(value) ?? ''])
  return { key: textOf(key), value: textOf(value), headers: Object.fromEntries(named) }
}

/** `usualId`: for a record without an id of its own. */
function contentOf({ key, value, headers: all }: Texts, usualId: string): JobContent {
  const headers = Object.fromEntries(Object.entries(all).filter(([name]) => !ADDED_HEADERS.includes(name)))
  return { id: all[SCHEDULE_HEADERS.id] ?? usualId, key, value: bodyIn(value ?? ''), headers }
}

export function unfinishedJobOf(status: JobStatus): UnfinishedJob {
  const { id, phase, attempts, dueAt, reason } = foundJobOf(status)
  return {
    ...contentOf(textsOf(status.data!), id!),
    phase: phase as UnfinishedJob['phase'],
    attempts,
    dueAt,
    reason,
  }
}

export function deadLetterOf({ key, value, headers: all }: StoredRecord): DeadLetter {
  const headers = Object.fromEntries(Object.entries(all).filter(([name]) => !isDeadLetterHeader({ name })))
  return {
    ...contentOf(
      { key, value, headers },
      `${all[DEAD_LETTER_HEADERS.partition]}-${all[DEAD_LETTER_HEADERS.offset]}`,
    ),
    attempts: Number(all[DEAD_LETTER_HEADERS.deliveryCount]),
    reason: all[DEAD_LETTER_HEADERS.message] ?? '',
  }
}

/** Lists the jobs that are left, and says what would move them. */
export function whyUnfinished(view: QueueView, all: readonly UnfinishedJob[], now: number): string {
  const jobs = all.filter(({ phase, dueAt }) => phase !== 'scheduled' || dueAt! <= now)
  const causes = [
    !view.isComplete && 'A partition has no leader.',
    view.isPaused && 'The queue is paused.',
    view.unread && `Unread events of its topic: ${view.unread}.`,
    view.subscription && whyStopped(view.subscription),
    view.limitedBy &&
      view.limitedBy !== 'running' &&
      `Its ${view.limitedBy} keeps them back. cluster.advance(ms) lets time pass.`,
    !view.isPaused &&
      !view.limitedBy &&
      view.available > 0 &&
      view.running === 0 &&
      'No worker takes them. Is one started?',
    view.running > 0 && 'A handler has not returned, or its worker is gone and its lock has not ended.',
    jobs.some(({ phase }) => phase === 'retrying') &&
      'cluster.advance(ms) ends a backoff, and cluster.idle() does not wait for one.',
    view.schedule?.fault,
    view.letterFault,
    ...(view.ofStatuses?.outbox?.stuck ?? []).map(
      ({ reason }) => `Its published events are not written: ${reason}.`,
    ),
  ]
  const lines = jobs.slice(0, SHOWN_MAX).map(job => `  ${printable(lineOf(job, now))}`)
  const count = jobs.length === 1 ? '1 job is' : `${jobs.length} jobs are`
  return [`${count} unfinished`, ...lines, ...new Set(causes.filter(Boolean))].join('\n')
}

function lineOf({ phase, value, attempts, dueAt, reason }: UnfinishedJob, now: number): string {
  const wait = phase === 'retrying' ? ` for ${Math.max(0, Math.ceil(dueAt! - now))} ms` : ''
  const failure = reason === null ? '' : `, last failure: ${reason}`
  return `${JSON.stringify(value).slice(0, SHOWN_LENGTH)} is ${phase}${wait}; attempts: ${attempts}${failure}`
}
