// A job of BullMQ as one of DMQ, and back. Its data is the value, so that any consumer can read it. What only BullMQ knows lies in
// the fields of its status.

import { hostname } from 'node:os'
import type { JobJson, JobsOptions, KeepJobs } from 'bullmq'
import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import { KEY_LIMITS } from 'dmq-wire/base/queue-ranges'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant, Keep } from 'dmq-wire/rest/new-job-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { invalid, parsed, QueueError, shown, textIn, textOf, valueIn } from '../../dmq-queue/src/internal.ts'
import { keyOfGroup } from './groups.ts'
import { isPossibleId } from './link.ts'
import { jobKeyOf, queueKeyOf } from './names.ts'
import { refuseRepeat, unsupported } from './refusals.ts'

/** The rest of the fields is left to the options. */
const STACKS_LENGTH = 32 * 1024
const NAME_LENGTH = 1_000
const OPTS_LENGTH = STATUS_LIMITS.fieldsLength - 64

export type Fields = Record<string, string>
export type NewJob = Pick<JobJson, 'name' | 'data' | 'opts' | 'timestamp' | 'repeatJobKey'>

export function within(what: string, text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text
  throw new QueueError(
    'MESSAGE_TOO_LARGE',
    `the ${what} has ${text.length} characters, and DMQ's limit is ${lengthMax}. Store large data elsewhere, and pass its address`,
  )
}

/** Returns a delay that the cluster takes, and that leaves a job delayed for a moment at least. */
export function delayMsOf(ms: number): number {
  if (Number.isNaN(Number(ms))) throw invalid(`the delay is ${shown(ms)}; expected milliseconds`)
  if (ms > DELAY_MS_MAX)
    throw unsupported(`a delay of ${ms} ms, which is over a year`, 'Let a job with a shorter delay add it')
  return Math.max(1, Math.ceil(ms))
}

export function priorityOf(priority: number | undefined): number {
  const number = Number(priority ?? 0)
  if (Number.isInteger(number) && number >= 0 && number <= STATUS_LIMITS.priority) return number
  throw invalid(`Priority should be between 0 and ${STATUS_LIMITS.priority - 1}`)
}

/** Throws for whatever the cluster would refuse a whole request for: other jobs share that. */
export function addOf(
  { name, data, opts, timestamp, repeatJobKey }: NewJob,
  id: string | undefined,
): ChangeOf<'add'> {
  if (!repeatJobKey) refuseRepeat(name, opts)
  if (id && !isPossibleId(`${id}`))
    throw invalid(`the jobId has ${id.length} characters; DMQ takes ${STATUS_LIMITS.idLength}`)
  const addedAt = Math.floor(timestamp)
  if (!(Number.isSafeInteger(addedAt) && addedAt >= 0))
    throw invalid(`the timestamp is ${shown(timestamp)}; expected epoch milliseconds`)
  const sentAt = Date.now()
  const optsJson = JSON.stringify(opts)
  // As a field it is escaped once more.
  if (2 * optsJson.length > OPTS_LENGTH) within('text of the options', JSON.stringify(optsJson), OPTS_LENGTH)
  const delay = opts.delay ? delayMsOf(addedAt + Number(opts.delay) - sentAt) : 0
  return {
    ...(id && { id: `${id}` }),
    name: within('name of the job', `${name ?? ''}`, NAME_LENGTH),
    value: data,
    ...(opts.group != null && { key: keyOfGroup(opts.group) }),
    addedAt,
    priority: priorityOf(opts.priority),
    attempts: Math.min(STATUS_LIMITS.attempts, Math.max(1, Math.ceil(opts.attempts ?? 0) || 1)),
    ...(delay > 0 && { deliverAt: Math.max(0, Math.ceil(addedAt + Number(opts.delay))), sentAt }),
    ...(opts.lifo && !opts.priority && delay === 0 && { lifo: true }),
    fields: {
      opts: optsJson,
      ...(delay > 0 && { delay: `${opts.delay}` }),
      ...(repeatJobKey && { scheduler: repeatJobKey }),
    },
  }
}

export function keepOf(
  given: boolean | number | KeepJobs | undefined,
  ofWorker: KeepJobs | undefined,
): Keep | undefined {
  const keep = given === undefined || given === null ? ofWorker : given === true ? 0 : given
  const { count = -1, age = -1 }: { count?: number; age?: number } =
    typeof keep === 'number' ? { count: keep } : keep || {}
  const whole = (number: number): number => Math.min(Number.MAX_SAFE_INTEGER, Math.floor(number))
  if (!(count >= 0 || age >= 0)) return undefined
  return { ...(count >= 0 && { count: whole(count) }), ...(age >= 0 && { ms: whole(1_000 * age) }) }
}

/** The oldest stacks give way where many attempts have failed. */
export function failureFields({ failedReason, stacktrace, tm }: Record<string, unknown> = {}): Fields {
  if (stacktrace === undefined) return {}
  const stacks: string[] = (JSON.parse(`${stacktrace}`) ?? []).map((stack: unknown) =>
    `${stack}`.slice(0, STACKS_LENGTH / 8),
  )
  while (JSON.stringify(stacks).length > STACKS_LENGTH) stacks.shift()
  return {
    failedReason: `${failedReason ?? ''}`.slice(0, STATUS_LIMITS.eventReasonLength),
    stacktrace: JSON.stringify(stacks),
    ...(typeof tm === 'string' && { tm }),
  }
}

/** A job that another client has sent may have any bytes, and any text for its options. It must stop no worker and no list. */
export function jobJsonOf(
  status: JobStatus,
  { key, value }: { readonly key: Content; readonly value: Content },
): JobJson {
  const { id, state, fields, attemptsMax, parent, children } = status
  const opts = parseOpts(fields.opts) ?? { attempts: attemptsMax ?? 0 }
  // A child inherits the key of its parent, and a Kafka record brings its own.
  if (typeof key === 'string' && key !== '' && key.length <= KEY_LIMITS.length) opts.group ??= { id: key }
  const fault = faultIn(value)
  const json = {
    id,
    name: status.name ?? '',
    data: fault === undefined ? (textIn(value) ?? 'null') : JSON.stringify(textIn(value)),
    opts,
    progress: status.progress === null ? 0 : parsed(status.progress, JSON.parse),
    attemptsMade: status.attempts,
    attemptsStarted: status.starts,
    stalledCounter: status.stalls,
    timestamp: status.addedAt,
    processedOn: status.startedAt ?? (Number(fields.processedOn) || undefined),
    finishedOn:
      status.finishedAt === null
        ? undefined
        : status.startedAt === null
          ? Number(fields.finishedOn) || status.finishedAt
          : status.finishedAt,
    delay:
      state === 'delayed' ? Number(fields.delay ?? (status.dueAt ?? status.addedAt) - status.addedAt) : 0,
    priority: status.priority,
    failedReason: failedReasonOf(status),
    stacktrace: fields.stacktrace,
    returnvalue: state === 'completed' ? (status.result ?? 'null') : undefined,
    repeatJobKey: fields.scheduler,
    deduplicationId: opts.deduplication?.id,
    deferredFailure: children?.failure
      ? `child ${jobKeyOf(children.failure)} failed`
      : state === 'active'
        ? fault
        : undefined,
    parentKey: parent && jobKeyOf(parent),
    parent: parent && { id: parent.id, queueKey: queueKeyOf(parent), ...flagOf(opts) },
    processedBy: workerIn(status.worker).name,
  }
  return json as JobJson
}

/** What becomes of a parent when its child fails: by the option of BullMQ, its short name, and the word of DMQ. */
const IF_FAILED = [
  ['failParentOnFailure', 'fpof', 'failParent'],
  ['continueParentOnFailure', 'cpof', 'runParent'],
  ['ignoreDependencyOnFailure', 'idof', 'ignore'],
  ['removeDependencyOnFailure', 'rdof', 'drop'],
] as const

export function ifFailedOf(opts: JobsOptions): NonNullable<Descendant['ifFailed']> {
  return IF_FAILED.find(([option]) => opts[option])?.[2] ?? 'wait'
}

function flagOf(opts: JobsOptions): Record<string, true> {
  const flag = IF_FAILED.find(([option]) => opts[option])?.[1]
  return flag === undefined ? {} : { [flag]: true }
}

export function failedReasonOf({ state, fields, failures }: JobStatus): string | undefined {
  const last = failures.at(-1)?.reason
  return state === 'failed' ? fields.failedReason || last : (fields.failedReason ?? last) || undefined
}

function parseOpts(text: string | undefined): JobsOptions | null {
  try {
    const opts: unknown = JSON.parse(text ?? 'null')
    return typeof opts === 'object' ? opts : null
  } catch {
    return null
  }
}

function faultIn(value: Content): string | undefined {
  try {
    valueIn(value, 'json')
    return undefined
  } catch (error) {
    return textOf(error)
  }
}

/** DMQ knows a worker by one text, which has its host and process if it has no name. `owner`: what the tokens of its jobs begin with. */
export function workerText(name: string | undefined, owner: string): string {
  return name ? `${name.slice(0, 60)} (${owner})` : `${hostname().slice(0, 50)}-${process.pid} [${owner}]`
}

export function workerIn(text: string | null): {
  readonly name: string | undefined
  readonly owner: string | null
} {
  const [, name, bracket, owner = text] = /^(.*) ([([])([0-9a-f-]{36})[)\]]$/s.exec(text ?? '') ?? []
  return { name: bracket === '(' ? name : undefined, owner }
}
