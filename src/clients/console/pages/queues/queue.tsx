import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { printable } from '../../../../shared/base/printable.ts'
import type { QueueView } from '../../../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../../../shared/protocol/rest/request.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { useRead, useRights } from '../../api/use-read.ts'
import { Empty, Facts, Problem, Tabs, Title } from '../../parts/basics.tsx'
import { Charts } from '../../parts/charts.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Explanation } from '../../parts/findings.tsx'
import { PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { go, href, hrefWith, leave, useQuery } from '../../state/route.ts'
import { dmq } from '../../text/commands.ts'
import { count, span } from '../../text/numbers.ts'
import { DeadJobs, Redrive } from './dead.tsx'
import { JobDialog } from './job.tsx'
import { Jobs } from './jobs.tsx'
import { Limits, limitFacts } from './limits.tsx'
import { FIGURES, QueueMark } from './queues.tsx'
import { Repeating } from './repeating.tsx'
import { Scheduled } from './scheduled.tsx'
import { TrackedJobs } from './tracked.tsx'

const TABS = {
  jobs: 'Jobs',
  tracked: 'Tracked',
  scheduled: 'Scheduled',
  repeating: 'Repeating',
  dead: 'Dead',
  workers: 'Workers',
  partitions: 'Partitions',
}

type OfQueue = { readonly queue: QueueView }

export function QueuePage({
  queue: name,
  tab = 'jobs',
}: {
  readonly queue: string
  readonly tab?: string | undefined
}): VNode {
  const { data: queue, error } = useRead(requestOf(routes.describeQueue, ofGroup(name)))
  const rights = useRights({ group: name })?.group ?? []
  const mayChange = rights.includes('READ')
  const { job, letter } = useQuery()
  return (
    <>
      <Title name={name} above={<a href="#/queues">Queues</a>}>
        <FindJob />
        {queue?.letterTopic && mayChange && (
          <Opener label="Redrive">{close => <Redrive queue={queue} close={close} />}</Opener>
        )}
        {queue?.settings && rights.includes('ALTER_CONFIGS') && (
          <Opener label="Limits">
            {close => <Limits name={name} settings={queue.settings!} close={close} />}
          </Opener>
        )}
        {queue && rights.includes('ALTER_CONFIGS') && (
          <Opener label={queue.isPaused || queue.heldUntil ? 'Resume' : 'Pause'}>
            {close => <Pause queue={queue} close={close} />}
          </Opener>
        )}
      </Title>
      <Problem error={error} />
      {queue && (
        <>
          <div class="summary">
            <Facts
              of={{
                State: <QueueMark queue={queue} />,
                ...Object.fromEntries(Object.entries(FIGURES).map(([title, of]) => [title, of(queue)])),
                ...(queue.running > 0 && { 'Longest running': span(queue.oldestRunningMs ?? 0) }),
                ...(queue.blocked > 0 && { 'Oldest blocked': span(queue.oldestBlockedMs ?? 0) }),
                ...(queue.tracked && {
                  Completed: (
                    <a href={href(['queues', name, 'tracked'], { state: 'completed' })}>
                      {count(queue.tracked.completed)}
                    </a>
                  ),
                  Failed: (
                    <a href={href(['queues', name, 'tracked'], { state: 'failed' })}>
                      {count(queue.tracked.failed)}
                    </a>
                  ),
                }),
                ...limitFacts(queue.settings),
              }}
            />
            <Charts
              of={{ queue: name }}
              titles={{ lag: 'Backlog', finishedRate: 'Finished', failedRate: 'Failed' }}
            />
          </div>
          <Explanation request={requestOf(routes.explainGroup, ofGroup(name))} />
          <Tabs
            label="Queue"
            tabs={Object.entries(TABS).map(
              ([id, text]) => [text, href(['queues', name, id]), id === tab] as const,
            )}
          />
          <Tab key={tab} queue={queue} tab={tab} mayChange={mayChange} />
          {job !== undefined && (
            <JobDialog
              key={job}
              queue={name}
              topic={queue.topics[0]}
              job={job}
              before={letter}
              mayChange={mayChange}
              close={() => leave({ job: null, letter: null, by: null })}
            />
          )}
        </>
      )}
    </>
  )
}

function FindJob(): VNode {
  const find = (event: Event): void => {
    event.preventDefault()
    const job = `${new FormData(event.currentTarget as HTMLFormElement).get('job')}`.trim()
    if (job !== '') go(hrefWith({ job, letter: null }))
  }
  return (
    <form onSubmit={find}>
      <input type="search" name="job" aria-label="Find a job" placeholder="Find a job: id, or 0:250" />
    </form>
  )
}

function Tab({
  queue,
  tab,
  mayChange,
}: OfQueue & { readonly tab: string; readonly mayChange: boolean }): VNode {
  if (tab === 'dead') return <DeadJobs queue={queue} mayChange={mayChange} />
  if (tab === 'tracked') return <TrackedJobs queue={queue} />
  if (tab === 'workers') return <Workers queue={queue} />
  if (tab === 'partitions') return <Partitions queue={queue} />
  if (tab !== 'scheduled' && tab !== 'repeating') return <Jobs queue={queue} />
  const OfSchedule = tab === 'scheduled' ? Scheduled : Repeating
  if (queue.schedule !== null) return <OfSchedule queue={queue.name} topic={queue.schedule.topic} />
  return (
    <Empty>
      <p>This queue has no topic for delayed jobs that you may see. dmq queue create adds one.</p>
    </Empty>
  )
}

function Partitions({ queue: { partitions, settings } }: OfQueue): VNode {
  const skip = useSkip()
  return (
    <>
      {settings && (
        <Facts
          of={{
            Attempts: count(settings.attempts),
            Lock: span(settings.lockMs),
            Backoff:
              settings.backoff === 'off' ? 'off' : `${settings.backoff}, from ${span(settings.backoffMs)}`,
            Order: settings.order === 'key' ? 'by key' : 'none',
          }}
        />
      )}
      <Table
        label="Partitions"
        rows={partitions.slice(skip, skip + PAGE_ROWS)}
        keyOf={({ topic, partition }) => `${topic}-${partition}`}
        columns={[
          {
            title: 'Partition',
            is: 'long',
            cell: ({ topic, partition, start }) => (
              <a
                data-row
                href={href(['topics', topic], { partition, from: start })}
              >{`${topic}-${partition}`}</a>
            ),
          },
          { title: 'Start', is: 'number wide', cell: one => count(one.start) },
          { title: 'End', is: 'number wide', cell: one => count(one.end) },
          { title: 'Available', is: 'number', cell: one => count(one.available) },
          { title: 'Running', is: 'number', cell: one => count(one.running) },
          { title: 'In retry delay', is: 'number wide', cell: one => count(one.waiting) },
          { title: 'Blocked', is: 'number wide', cell: one => count(one.blocked) },
          { title: 'Oldest', is: 'number', cell: one => span(one.oldestAvailableMs) },
        ]}
      />
      <Pager total={partitions.length} />
    </>
  )
}

function Workers({ queue: { workers } }: OfQueue): VNode {
  const skip = useSkip()
  if (workers.length === 0)
    return (
      <Empty>
        <p>No worker runs a job of this queue, or waits for one.</p>
      </Empty>
    )
  return (
    <>
      <Table
        label="Workers"
        rows={workers.slice(skip, skip + PAGE_ROWS)}
        keyOf={({ protocol, name }) => `${protocol} ${name}`}
        columns={[
          { title: 'Name', is: 'long', cell: ({ name }) => printable(name) },
          { title: 'Protocol', cell: ({ protocol }) => (protocol === 'http' ? 'HTTP' : 'Kafka') },
          {
            title: 'Running',
            is: 'number',
            cell: ({ running }) => (running === 0 ? 'idle' : count(running)),
          },
        ]}
      />
      <Pager total={workers.length} />
    </>
  )
}

function Pause({ queue, close }: OfQueue & Closable): VNode {
  // The dialog keeps its meaning if somebody else does the same meanwhile.
  const [resumes] = useState(queue.isPaused || queue.heldUntil != null)
  const verb = resumes ? 'Resume' : 'Pause'
  return (
    <Dialog title={`${verb} ${queue.name}`} close={close}>
      <ActionForm
        verb={verb}
        command={dmq(`queue ${verb.toLowerCase()}`, [queue.name])}
        run={() => write(resumes ? routes.resumeQueue : routes.pauseQueue, ofGroup(queue.name)).then(close)}
      >
        <p>
          {resumes
            ? 'Workers get jobs again.'
            : 'Workers get no more jobs. Running jobs finish, and sends are still accepted.'}
        </p>
      </ActionForm>
    </Dialog>
  )
}
