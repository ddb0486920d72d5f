// One list of all that repeats in a queue log: its own repeating jobs, and the job schedulers of BullMQ.

import { schedulerJobId } from 'dmq-wire/rest/bullmq-schedulers'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import { contentOf } from 'dmq-wire/rest/record-line'
import type { RepeatList, RepeatView } from 'dmq-wire/rest/schedule-schemas'
import { NAME_HEADER } from 'dmq-wire/rest/status-limits'
import { contentBytes } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import { hashOf } from '../log/job-keys.ts'
import { NotLeaderOrNotReady, unlessNotReady } from '../log/not-ready.ts'
import { parseRepeatName } from '../log/own-records.ts'
import type { QueueLogLeader } from '../log/queue-log-leader.ts'
import { nextUnlessPaused } from '../repeating/repeat-rules.ts'
import type { Repeat } from '../repeating/repeating-jobs.ts'
import { runsFrom } from '../repeating/times/run-times.ts'
import type { FoundScheduler } from '../store/reads/job-schedulers.ts'
import { LISTED_BYTES } from '../store/reads/views.ts'
import type { LedQueueLog } from './led-queue-log.ts'

const RUNS_SHOWN = 3
/** The position of a run has at most 15 digits. */
const OFFSETS = 1e15

type Request = RequestIn<typeof messages.listRepeats>
type Listed = { readonly view: RepeatView; readonly hash: number; readonly bytes: number }

/** Null: not now. */
export function listRepeats(led: LedQueueLog, request: Request): Promise<RepeatList | null> {
  led.queueLog.followStart()
  return unlessNotReady(pageOf(led, request), null)
}

async function pageOf(led: LedQueueLog, request: Request): Promise<RepeatList> {
  const { queueLog, queue: tracked } = led
  const ofBullmq = (await tracked?.jobSchedulers.summary())?.count ?? 0
  const list: RepeatList = { count: queueLog.repeats.size + ofBullmq, repeats: [], next: null }
  let bytes = 0
  let lastHash = request.after
  for await (const one of merged(ownRepeats(led, request), jobSchedulers(led, request))) {
    if (list.repeats.length === request.limit || bytes >= LISTED_BYTES) {
      if (request.name === undefined) list.next = lastHash
      break
    }
    if (one.view.name.toLowerCase().includes(request.search?.toLowerCase() ?? '')) list.repeats.push(one.view)
    bytes += one.bytes
    lastHash = one.hash
  }
  // Notes are read before they are committed.
  if (ofBullmq > 0 && !(await queueLog.committed())) throw new NotLeaderOrNotReady()
  return list
}

/** Of two with one hash, that of `first` comes first. */
async function* merged(
  first: AsyncGenerator<Listed>,
  second: AsyncGenerator<Listed>,
): AsyncGenerator<Listed> {
  let other = await second.next()
  for await (const one of first) {
    for (; !other.done && other.value.hash < one.hash; other = await second.next()) yield other.value
    yield one
  }
  for (; !other.done; other = await second.next()) yield other.value
}

async function* ownRepeats(
  { queueLog, repeating }: LedQueueLog,
  { name, after }: Request,
): AsyncGenerator<Listed> {
  for await (const found of repeating.list(name, after)) {
    if (found === null) throw new NotLeaderOrNotReady()
    // A name means the repeating job, also if a job scheduler has it too. So that comes first.
    const hash = name === undefined ? found.hash : 0
    yield { view: repeatView(found, queueLog), hash, bytes: contentBytes(found.record) }
  }
}

/** They belong to the queue with the name of the target. */
async function* jobSchedulers(
  { queueLog, queue: tracked }: LedQueueLog,
  { name, after }: Request,
): AsyncGenerator<Listed> {
  if (tracked === null) return
  for await (const found of tracked.jobSchedulers.list(name, after))
    yield { view: schedulerView(found, queueLog), hash: found.hash, bytes: JSON.stringify(found).length }
}

function repeatView({ record, state }: Repeat, queueLog: QueueLogLeader): RepeatView {
  const { timing, overlap, last, previous = [], skipped, skippedInARow, isPaused = false } = state
  const { key, value, headers = [] } = deliveredForm(record)
  return {
    name: parseRepeatName(record.key!).toString(),
    cron: null,
    zone: null,
    everyMs: null,
    ...timing,
    overlap,
    nextRuns: runsFrom(timing, nextUnlessPaused(state, queueLog.now), RUNS_SHOWN),
    queue: queueLog.targetName,
    isPaused,
    lastRun: last ?? null,
    lastRuns: last === undefined ? [] : [last, ...previous],
    skipped,
    skippedInARow,
    job: {
      key: contentOf(key),
      value: contentOf(value),
      headers: headers.slice(0, -1).map(({ name, value }) => ({ name, value: contentOf(value) })),
    },
  }
}

/** BullMQ's workers compute each further time by their own rules, so only the stored one is told. */
function schedulerView(
  { id, next, fields, last = [] }: FoundScheduler,
  { targetName }: QueueLogLeader,
): RepeatView {
  const { name, pattern, tz, every, data = '{}' } = fields
  const everyMs = Math.round(Number(every))
  const hasInterval = Number.isSafeInteger(everyMs) && everyMs > 0
  const lastRuns = last.map(at => ({
    dueAt: Math.ceil(at),
    partition: NO_PARTITION,
    offset: hashOf('status', schedulerJobId(id, at))[0] % OFFSETS,
  }))
  return {
    name: id,
    isBullmq: true,
    cron: hasInterval ? null : (pattern ?? null),
    zone: hasInterval ? null : (tz ?? null),
    everyMs: hasInterval ? everyMs : null,
    overlap: 'allow',
    nextRuns: [Math.ceil(next)],
    queue: targetName,
    isPaused: false,
    lastRun: lastRuns[0] ?? null,
    lastRuns,
    skipped: 0,
    skippedInARow: 0,
    job: { key: null, value: data, headers: name === undefined ? [] : [{ name: NAME_HEADER, value: name }] },
  }
}
