import { printable, printableLines } from 'dmq-wire/base/printable'
import { nameOfStatus } from 'dmq-wire/rest/found-job'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { waitText } from '../../../../../shared/protocol/rest/texts/step-text.ts'
import { queueRequest } from '../../../api/client.ts'
import { useRead } from '../../../api/use-read.ts'
import { Command, Copy, Empty, Facts, Mark, Problem, Time, Title } from '../../../parts/basics.tsx'
import { Opener } from '../../../parts/dialog.tsx'
import { href, hrefWith } from '../../../state/route.ts'
import { lineOf, shown } from '../../../text/content.ts'
import { count, span } from '../../../text/numbers.ts'
import { ACTIONS, type Action, canTake, type Rights } from './actions.ts'
import { ChangeChosen } from './change-chosen.tsx'
import { EditData, RunAgain } from './change-status.tsx'
import { Failures } from './failures.tsx'
import { Flow, JobLink } from './flow.tsx'
import { commandOf, type JobAddress, keyHref, keyOf, titleOf, whichOf } from './job-address.ts'
import { Progress } from './progress.tsx'
import { SendSignal, Steps } from './steps.tsx'

const SHOWN_CHARACTERS = 64 * 1024
/** The rest of the address is that of the list from which the job was opened. */
const NO_JOB = { job: null, by: null }

type Props = { readonly queue: QueueView; readonly rights: Rights }

export function JobPage({ queue, rights, address }: Props & { readonly address: JobAddress }): VNode {
  const [asked, ask] = useState<{ readonly action: Action; readonly job: FoundJob } | null>(null)
  const [round, setRound] = useState(0)
  const [outcome, setOutcome] = useState('')
  // An id may come to name another job. The page stays with the one that it has shown.
  const [runId, setRunId] = useState<string>()
  const which = runId === undefined ? whichOf(address) : { runId }
  const { data, error } = useRead(queueRequest(routes.findJob, queue.name, which), 'pulse', round)
  useEffect(() => {
    if (data?.jobs.length === 1) setRunId(data.jobs[0]!.runId)
  }, [data])
  useEffect(() => scrollTo(0, 0), [])
  const onDone = (text: string): void => {
    ask(null)
    setOutcome(text)
    setRound(round + 1)
  }
  const above = (
    <>
      <a href="#/queues">Queues</a> /{' '}
      <a href={hrefWith(NO_JOB)}>{printable(queue.displayName ?? queue.name)}</a>
    </>
  )
  const link = new URL(href(['queues', queue.name], address), location.href).href
  return (
    <>
      <Title name={`Job ${data?.jobs.length === 1 ? titleOf(data.jobs[0]!) : address.job}`} above={above}>
        <Copy text={link} label="Copy link" />
      </Title>
      <Problem error={error} />
      <p role="status" class="notice">
        {outcome}
      </p>
      {data === null && error === null && <p class="faint">Searching…</p>}
      {data?.jobs.length === 0 && (
        <Empty>
          <p>{runId === undefined ? 'There is no such job.' : 'This job is gone.'}</p>
          <a href={hrefWith(NO_JOB)}>Back to the list</a>
        </Empty>
      )}
      {data?.jobs.map(job => (
        <OneJob
          key={keyOf(job)}
          queue={queue}
          rights={rights}
          job={job}
          ask={action => ask({ action, job })}
          onDone={() => setRound(round + 1)}
        />
      ))}
      {asked !== null && (
        <ChangeChosen
          queue={queue.name}
          action={asked.action}
          jobs={[asked.job]}
          close={() => ask(null)}
          onDone={onDone}
        />
      )}
    </>
  )
}

function OneJob({
  queue,
  rights,
  job,
  ask,
  onDone,
}: Props & {
  readonly job: FoundJob
  readonly ask: (action: Action) => void
  readonly onDone: () => void
}): VNode {
  const { phase, status, record } = job
  const name = titleOf(job)
  const ofStatus = rights.onQueue &&
    rights.onSchedule && { queue: queue.name, id: status.id, runId: job.runId, onDone }
  const data = record?.isCut === false && typeof record.value === 'string' ? record.value : null
  return (
    <section class="job" aria-label={`Job ${printable(name)}`}>
      <div class="title">
        <Facts of={factsOf(job, queue)} />
        <div class="tools">
          {ofStatus && data !== null && phase !== 'running' && (
            <Opener label="Edit data">{close => <EditData {...ofStatus} data={data} close={close} />}</Opener>
          )}
          {ofStatus && phase === 'completed' && (
            <Opener label="Run again">{close => <RunAgain {...ofStatus} close={close} />}</Opener>
          )}
          {rights.onSchedule && phase !== 'completed' && (status.wait ?? status.stepCount) !== undefined && (
            <Opener label="Send signal">
              {close => <SendSignal queue={queue.name} status={status} close={close} onDone={onDone} />}
            </Opener>
          )}
          {ACTIONS.filter(action => canTake(action, job, rights)).map(action => (
            <button key={action.verb} type="button" onClick={() => ask(action)}>
              {action.verb}
            </button>
          ))}
        </div>
      </div>
      <Facts of={timesOf(job)} />
      <Failures job={job} />
      {status.stepCount !== undefined && <Steps queue={queue.name} status={status} />}
      {status.children && (
        <Flow queue={queue.name} status={status} mayChange={Boolean(ofStatus)} onDone={onDone} />
      )}
      <Text title="Data" content={record?.value} />
      <Text title="Result" content={status.result} />
      <Text title="Why its result was not stored" content={status.resultError} />
      {status.logLines > 0 && <Log queue={queue.name} status={status} />}
      {queue.isBullmq && <Text title="Options" content={status.fields.opts} />}
      <Command line={commandOf('show', queue.name, job)} />
    </section>
  )
}

function factsOf(
  job: FoundJob,
  { name: queue, settings, isBullmq }: QueueView,
): Record<string, ComponentChildren> {
  const { name, phase, attempts, status, record } = job
  const worker = job.worker ?? status.worker
  const attemptsMax = status.attemptsMax ?? (isBullmq ? undefined : settings?.attempts)
  return {
    State:
      phase === 'dead' ? (
        <Mark look="AT_RISK">dead</Mark>
      ) : status.children?.isWaiting ? (
        'blocked by its children'
      ) : (
        phase
      ),
    ...(status.wait && { 'Waits for': printable(waitText(status)!) }),
    ...(status.holdsKey && { 'Holds its key': 'until it is retried or removed' }),
    ...(job.runId && { 'Run id': printable(job.runId) }),
    ...(status.parent && { Parent: <JobLink job={status.parent} /> }),
    ...(name && { Name: printable(name) }),
    Attempts: `${count(attempts)}${attemptsMax ? ` of ${count(attemptsMax)}` : ''}`,
    ...(status.stalls && { 'Expired locks': count(status.stalls) }),
    ...(status.priority && { Priority: count(status.priority) }),
    ...(status.progress != null && { Progress: <Progress json={status.progress} /> }),
    ...(worker != null && { Worker: printable(worker) }),
    ...(record?.key != null && {
      Key:
        typeof record.key === 'string' ? (
          <a href={keyHref(queue, record.key)}>{lineOf(record.key) || '""'}</a>
        ) : (
          lineOf(record.key)
        ),
    }),
  }
}

function timesOf({
  sentAt,
  dueAt,
  runningSince,
  diedAt,
  status,
}: FoundJob): Record<string, ComponentChildren> {
  const startedAt = runningSince ?? status.startedAt
  const finishedAt = diedAt ?? status.finishedAt
  const endedAt = runningSince === null ? finishedAt : Date.now()
  const times = {
    Sent: sentAt,
    'Last attempt began': startedAt,
    Due: dueAt,
    [diedAt === null ? 'Completed' : 'Died']: finishedAt,
  }
  return {
    ...Object.fromEntries(
      Object.entries(times).flatMap(([title, at]) =>
        at == null ? [] : [[title, <When key={title} at={at} />]],
      ),
    ),
    ...(startedAt != null && { 'Began after': span(Math.max(0, startedAt - sentAt)) }),
    ...(startedAt != null && endedAt != null && { 'Run time': span(Math.max(0, endedAt - startedAt)) }),
  }
}

/** The time of day is for the search in other logs. */
function When({ at }: { readonly at: number }): VNode {
  return (
    <>
      <Time at={at} />{' '}
      <span class="faint">
        <Time at={at} ago />
      </span>
    </>
  )
}

function Text({
  title,
  content,
}: {
  readonly title: string
  readonly content: Content | undefined
}): VNode | null {
  if (content == null) return null
  const { text } = shown(content, 'auto', true)
  return (
    <>
      <div class="title">
        <h2>{title}</h2>
        {typeof content === 'string' && <Copy text={content} label={`Copy ${title.toLowerCase()}`} />}
      </div>
      <pre>{text.slice(0, SHOWN_CHARACTERS)}</pre>
      {text.length > SHOWN_CHARACTERS && <p class="faint">This is only its beginning.</p>}
    </>
  )
}

function Log({ queue: groupId, status }: { readonly queue: string; readonly status: JobStatus }): VNode {
  const { logLines, finishedAt } = status
  // A log that is at its limit changes without a change of its length.
  const { data, error } = useRead(
    requestOf(routes.readTrackedJobs, { params: { groupId }, body: { log: nameOfStatus(status) } }),
    finishedAt === null ? 'pulse' : 'never',
    logLines,
  )
  return (
    <>
      <h2>Log</h2>
      <Problem error={error} />
      {data?.log !== undefined && <pre>{data.log.map(line => printableLines(line)).join('\n')}</pre>}
    </>
  )
}
