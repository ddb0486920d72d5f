import { exactTextOf } from 'dmq-wire/rest/exact-text'
import type { QueueParams } from 'dmq-wire/rest/job-schemas'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import { type Parts, type PartsArgument, type RestRequest, requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { type Codec, parsed, valueIn } from './job-value.ts'
import type { Shared } from './queue.ts'
import type { JobInfo, JobWait } from './types.ts'

/** A node may search for a while before it responds. */
const SEARCH_MS = 30_000

export type NamedQueue = { readonly shared: Shared; readonly name: string; readonly codec: Codec }
type QueueRoute = Route & { readonly schema: { readonly params: typeof QueueParams } }

/** Calls a route that has the name of the queue in its path. */
export function askQueue<R extends QueueRoute>(
  { shared, name: groupId }: NamedQueue,
  route: R,
  parts: Omit<Parts<R>, 'params'>,
  answerMs?: number,
): Promise<AnswerOf<R>> {
  const request = requestOf(route, ...([{ ...parts, params: { groupId } }] as unknown as PartsArgument<R>))
  return askAboutJobs(shared, request, answerMs)
}

export async function askAboutJobs<R extends Route>(
  shared: Shared,
  request: RestRequest<R>,
  answerMs = SEARCH_MS,
): Promise<AnswerOf<R>> {
  shared.requireOpen('send')
  return (await shared.nodes.retry(ask => ask(request), answerMs)).body
}

export function infoOf<Value>(job: FoundJob, codec: Codec): JobInfo<Value> {
  const { record, status, state: _, ...facts } = job
  return {
    ...facts,
    name: job.name ?? status?.name ?? null,
    key: exactTextOf(record?.key ?? null),
    value: shownValueIn(record, codec) as Value | undefined,
    sentAt: job.sentAt ?? status?.addedAt ?? null,
    startedAt: status?.startedAt ?? job.runningSince,
    finishedAt: status?.finishedAt ?? job.diedAt,
    priority: status?.priority ?? null,
    progress: parsed(status?.progress ?? null) ?? null,
    result: parsed(status?.result ?? null) ?? null,
    ...(status?.resultError !== undefined && { resultError: status.resultError }),
    ...(status?.wait && { waitsFor: waitOf(status)! }),
    ...(status?.holdsKey && { holdsKey: true }),
    ...(status?.isCancelled && { isCancelled: true }),
    failures: status?.failures ?? null,
    ...(status?.postponed && { postponed: status.postponed }),
    ...(job.phase === 'blocked' && { blockedBy: status?.children?.isWaiting ? 'children' : 'key' }),
    ...(status?.parent && { parent: { queue: status.parent.queue, id: status.parent.id } }),
  }
}

export function waitOf({ wait, dueAt }: JobStatus): JobWait | null {
  return wait === undefined
    ? null
    : { step: wait.name, signal: wait.signal ?? null, since: wait.since, until: dueAt! }
}

function shownValueIn(record: FoundJob['record'], { format }: Codec): unknown {
  if (record === null || (record.isCut && format !== 'json')) return undefined
  try {
    return valueIn(record.value, format)
  } catch {
    return undefined
  }
}
