import { type Command, Option } from 'commander'
import { printable } from '../../../shared/base/printable.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { RequestFailed } from '../../../shared/protocol/rest/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { TRACKED_STATES, type TrackedState } from '../../../shared/protocol/rest/tracked-limits.ts'
import { duration, wholeNumber } from '../arguments.ts'
import { onQueue, queueCommand, storageClient } from '../queues/queue-access.ts'
import { eventText, statusesText } from '../queues/tracked-texts.ts'
import type { Session } from '../session.ts'

const WAIT_MS = 5_000

type ListFlags = { readonly state: TrackedState; readonly skip: number; readonly limit: number }

export function trackedCommands(group: Command): void {
  queueCommand(
    group,
    'tracked',
    'list the tracked jobs in a state, with their progress or result',
    'reports',
    'reports --state completed',
  )
    .addOption(
      new Option('--state <state>', 'finished jobs are listed from the newest on')
        .choices(TRACKED_STATES)
        .default('active'),
    )
    .option('--skip <n>', 'number of jobs to skip', wholeNumber, 0)
    .option('-n, --limit <n>', 'maximum number of jobs, up to 1000', wholeNumber, 100)
    .action(
      onQueue<ListFlags>(async ({ client, print }, groupId, { state, skip: from, limit }) => {
        const page = { state, from, limit, isReversed: state === 'completed' || state === 'failed' }
        const { counts, jobs } = await client.call(routes.readTrackedJobs, {
          params: { groupId },
          body: { page, withData: true },
        })
        print({ counts, jobs }, () =>
          statusesText(
            counts,
            state,
            jobs.filter(job => job !== null),
          ),
        )
      }),
    )

  queueCommand(group, 'log', 'print the lines that a tracked job has logged', 'reports may')
    .argument('<id>')
    .action(
      onQueue(async (session, queue, _flags, { args: [, id] }) => {
        const { log } = await statusOf(session, queue, id!, true)
        session.print(log, () => log!.map(line => printable(line)).join('\n'))
      }),
    )

  queueCommand(
    group,
    'result',
    'print the result of a tracked job; fails if the job has failed or is unfinished',
    'reports may --wait 10m',
  )
    .argument('<id>')
    .option('--wait <duration>', 'how long to wait for the job to finish', duration, 0)
    .action(
      onQueue<{ readonly wait: number }>((session, queue, { wait }, { args: [, id] }) =>
        showResult(session, queue, id!, wait),
      ),
    )

  queueCommand(
    group,
    'events',
    'follow what happens to the tracked jobs of a queue',
    'reports',
    'reports --after 0 --no-follow',
  )
    .option('--after <cursor>', 'begin behind this event; 0: with all that are kept (default: from now on)')
    .option('--no-follow', 'end when all events so far are printed')
    .action(onQueue<{ readonly after?: string; readonly follow: boolean }>(followEvents))
}

async function statusOf({ client }: Session, groupId: string, id: string, withLog = false) {
  const { jobs, log } = await client.call(routes.readTrackedJobs, {
    params: { groupId },
    body: { ids: [id], ...(withLog && { log: { id } }) },
  })
  if (jobs[0] == null)
    throw new RequestFailed(
      'UNKNOWN_JOB',
      `the queue ${groupId} has no tracked job ${JSON.stringify(id)}: it was sent without tracking, or is no longer kept`,
    )
  // An operator gets statuses without what is in them.
  if (withLog && log === undefined)
    throw new RequestFailed(
      'TOPIC_AUTHORIZATION_FAILED',
      `to read logs needs READ on the topic ${scheduleNameOf(groupId)}, which --manage ${groupId} grants`,
    )
  return { status: jobs[0], log }
}

async function showResult(session: Session, groupId: string, id: string, waitMs: number): Promise<void> {
  const end = Date.now() + waitMs
  const storage = await storageClient(session, WAIT_MS)
  // Only those who may read results may read events.
  let { next: after } = await storage.call(routes.readJobEvents, { params: { groupId }, body: {} })
  for (;;) {
    const { status } = await statusOf(session, groupId, id)
    if (status.state === 'completed')
      return session.print(status, () => printable(status.result ?? 'the job has completed without a result'))
    if (status.state === 'failed')
      throw new RequestFailed('JOB_FAILED', `the job has failed: ${status.failures.at(-1)?.reason}`)
    if (Date.now() >= end)
      throw new RequestFailed('JOB_UNFINISHED', `the job is ${status.state}. --wait waits for it`)
    const recheckAt = Math.min(end, Date.now() + WAIT_MS)
    for (let isMeant = false; !isMeant && Date.now() < recheckAt; ) {
      const body = { after, waitMs: Math.max(0, recheckAt - Date.now()) }
      const { events, next } = await storage.call(routes.readJobEvents, { params: { groupId }, body })
      isMeant = events.some(event => event.id === id)
      after = next
    }
  }
}

async function followEvents(
  session: Session,
  groupId: string,
  flags: { readonly after?: string; readonly follow: boolean },
): Promise<void> {
  let storage = await storageClient(session, WAIT_MS)
  for (let { after } = flags, count = 1; flags.follow || count > 0; ) {
    const ask = () =>
      storage.call(routes.readJobEvents, {
        params: { groupId },
        body: { after, waitMs: flags.follow ? WAIT_MS : 0 },
      })
    const { events, next, hasGap } = await ask().catch(async error => {
      if (!(error instanceof RequestFailed && error.mayRetry)) throw error
      storage = await storageClient(session, WAIT_MS)
      return ask()
    })
    if (hasGap) session.note('EVENTS_MISSED', 'events before the next one are no longer kept')
    for (const event of events) session.printLine(event, () => eventText(event))
    after = next
    count = events.length
  }
}
