import type { Command } from 'commander'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { WhichJob } from 'dmq-wire/rest/one-job-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { duration } from '../arguments.ts'
import { onQueue } from '../queues/queue-access.ts'
import type { Session } from '../session.ts'
import { eventReader, WAIT_MS } from './job-reports.ts'
import { findJobs, jobCommand, whichOf } from './job-show.ts'

type WaitFlags = { readonly wait?: number }

export function waitCommand(group: Command): void {
  jobCommand(
    group,
    'wait',
    'wait until a job has finished, and print its result; fails if the job is dead',
    'reports may --wait 10m',
  )
    .option(
      '--wait <duration>',
      'fail if the job is unfinished after this time (default: no limit)',
      duration,
    )
    .action(
      onQueue<WaitFlags>((session, groupId, { wait = Number.POSITIVE_INFINITY }, command) =>
        waitForJob({ ...session, client: session.verbatim }, groupId, command, Date.now() + wait),
      ),
    )
}

async function waitForJob(session: Session, groupId: string, command: Command, end: number): Promise<void> {
  let watch: Watch | undefined
  for (let which: WhichJob = whichOf(command); ;) {
    const job = (await findJobs(session, groupId, which, command)).jobs[0]!
    const { status, phase } = job
    // A scheduled job may be replaced. Any other is the one that is meant, whichever gets its id after it.
    if (status.runId !== undefined && phase !== 'scheduled') which = { runId: status.runId }
    if (watch === undefined) {
      // The job may have ended before its events are followed, so it is looked up once more.
      watch = await watchEvents(session, groupId)
      continue
    }
    if (phase === 'completed') return session.print(job, () => resultText(status))
    if (phase === 'dead') throw failed(job.reason)
    if (Date.now() >= end)
      throw new RequestFailed('JOB_UNFINISHED', `the job is ${phase}. A longer --wait waits for it`)
    await watch(status.id, end)
  }
}

function resultText({ result, resultError }: JobStatus): string {
  const why = resultError === undefined ? '' : `, since that could not be stored: ${resultError}`
  return printable(result ?? `the job has completed without a result${why}`)
}

function failed(reason: string | null | undefined): RequestFailed {
  return new RequestFailed('JOB_FAILED', `the job has failed${reason == null ? '' : `: ${reason}`}`)
}

/** Resolves at the next event of a job, or after some seconds: a purge has no events. */
type Watch = (id: string, end: number) => Promise<void>

async function watchEvents(session: Session, groupId: string): Promise<Watch> {
  const read = await eventReader(session, groupId)
  // Only those who may read results may read events.
  let { next: after } = await read({})
  return async (id, end) => {
    const recheckAt = Math.min(end, Date.now() + WAIT_MS)
    for (let isMeant = false; !isMeant && Date.now() < recheckAt;) {
      const { events, next } = await read({ after, waitMs: Math.max(0, recheckAt - Date.now()) })
      isMeant = events.some(event => event.id === id)
      after = next
    }
  }
}
