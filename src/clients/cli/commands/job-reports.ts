import type { Command } from 'commander'
import { printable } from 'dmq-wire/base/printable'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, BodyOf, Sendable } from 'dmq-wire/rest/route'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { eventText } from '../queues/job-texts.ts'
import { onQueue, queueCommand, storageClient } from '../queues/queue-access.ts'
import type { Session } from '../session.ts'
import { idOrRunOf, runOption } from './job-show.ts'

/** How long one request waits for events. */
export const WAIT_MS = 5_000

type EventsFlags = { readonly after?: string; readonly follow: boolean }

export function logCommand(group: Command): void {
  queueCommand(group, 'log', 'print the lines that a job has logged', 'reports may')
    .argument('[id]')
    .addOption(runOption())
    .action(
      onQueue(async (session, queue, _flags, command) => {
        const log = await logOf(session, queue, idOrRunOf(command))
        session.print(log, () => log.map(line => printable(line)).join('\n'))
      }),
    )
}

export function eventsCommand(group: Command): void {
  queueCommand(
    group,
    'events',
    'follow what happens to the jobs of a queue',
    'reports',
    'reports --after 0 --no-follow',
  )
    .option('--after <cursor>', 'begin behind this event; 0: with all that are kept (default: from now on)')
    .option('--no-follow', 'end when all events so far are printed')
    .action(onQueue<EventsFlags>(followEvents))
}

async function logOf(
  { client }: Session,
  groupId: string,
  job: ReturnType<typeof idOrRunOf>,
): Promise<string[]> {
  const { jobs, log } = await client.call(routes.readTrackedJobs, {
    params: { groupId },
    body: { ...('id' in job ? { ids: [job.id] } : { runIds: [job.runId] }), log: job, withNamesakes: true },
  })
  if (jobs[0] == null)
    throw new RequestFailed(
      'UNKNOWN_JOB',
      `the queue ${groupId} has no job ${JSON.stringify('id' in job ? job.id : job.runId)}; it may be finished and no longer kept`,
    )
  // An operator gets statuses without what is in them.
  if (log === undefined)
    throw new RequestFailed(
      'TOPIC_AUTHORIZATION_FAILED',
      `to read logs needs READ on the topic ${queueLogNameOf(groupId)}, which --manage ${groupId} grants`,
    )
  return log
}

type EventReader = (
  body: Sendable<BodyOf<typeof routes.readJobEvents>>,
) => Promise<AnswerOf<typeof routes.readJobEvents>>

/** Every storage node serves the events of a queue, so the reader goes on at another one when its own stops. */
export async function eventReader(session: Session, groupId: string): Promise<EventReader> {
  let storage = await storageClient(session, WAIT_MS)
  return async body => {
    const request = requestOf(routes.readJobEvents, { params: { groupId }, body })
    const response = await storage.askOne(storage.urls[0]!, request)
    if (response !== null) return response
    storage = await storageClient(session, WAIT_MS)
    return (await storage.exchange(request)).body
  }
}

async function followEvents(session: Session, groupId: string, flags: EventsFlags): Promise<void> {
  const read = await eventReader(session, groupId)
  for (let { after } = flags, count = 1; flags.follow || count > 0;) {
    const { events, next, hasGap } = await read({ after, waitMs: flags.follow ? WAIT_MS : 0 })
    if (hasGap) session.note('EVENTS_MISSED', 'events before the next one are no longer kept')
    for (const event of events)
      session.printLine(event, () => eventText(event.givenId ? { ...event, id: event.givenId } : event))
    after = next
    count = events.length
  }
}
