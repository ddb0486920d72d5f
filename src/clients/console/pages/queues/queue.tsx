import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { printable } from '../../../../shared/base/printable.ts'
import { redriveAll } from '../../../../shared/protocol/rest/queue-counts.ts'
import type { QueueView, Redriven } from '../../../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../../../shared/protocol/rest/request.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { useRead, useRights } from '../../api/use-read.ts'
import { Empty, Facts, Problem, Tabs, Title } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Choice } from '../../parts/fields.tsx'
import { Explanation } from '../../parts/findings.tsx'
import { PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { href } from '../../state/route.ts'
import { dmq } from '../../text/commands.ts'
import { count, some, span } from '../../text/numbers.ts'
import { Jobs, Letters } from './jobs.tsx'
import { FIGURES, QueueMark } from './queues.tsx'
import { Scheduled } from './scheduled.tsx'

const TABS = { jobs: 'Jobs', scheduled: 'Scheduled', dead: 'Dead', partitions: 'Partitions' }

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
  return (
    <>
      <Title name={name} above={<a href="#/queues">Queues</a>}>
        {queue?.letterTopic && rights.includes('READ') && (
          <Opener label="Redrive">{close => <Redrive queue={queue} close={close} />}</Opener>
        )}
        {queue && rights.includes('ALTER_CONFIGS') && (
          <Opener label={queue.isPaused ? 'Resume' : 'Pause'}>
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
              }}
            />
          </div>
          <Explanation request={requestOf(routes.explainGroup, ofGroup(name))} />
          <Tabs
            label="Queue"
            tabs={Object.entries(TABS).map(
              ([id, text]) => [text, href(['queues', name, id]), id === tab] as const,
            )}
          />
          <Tab key={tab} queue={queue} tab={tab} />
        </>
      )}
    </>
  )
}

function Tab({ queue, tab }: OfQueue & { readonly tab: string }): VNode {
  if (tab === 'dead') return <Letters queue={queue} />
  if (tab === 'partitions') return <Partitions queue={queue} />
  if (tab !== 'scheduled') return <Jobs queue={queue} />
  if (queue.schedule !== null) return <Scheduled queue={queue.name} topic={queue.schedule.topic} />
  return (
    <Empty>
      <p>This queue has no topic for delayed jobs that you may see. dmq queue create adds one.</p>
    </Empty>
  )
}

function Partitions({ queue: { partitions, workers, settings } }: OfQueue): VNode {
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
      {workers.length > 0 && (
        <>
          <h2>Workers</h2>
          <Table
            label="Workers"
            rows={workers}
            keyOf={({ protocol, name }) => `${protocol} ${name}`}
            columns={[
              { title: 'Name', is: 'long', cell: ({ name }) => printable(name) },
              { title: 'Protocol', cell: ({ protocol }) => (protocol === 'http' ? 'HTTP' : 'Kafka') },
              { title: 'Running', is: 'number', cell: ({ running }) => count(running) },
            ]}
          />
        </>
      )}
    </>
  )
}

function Pause({ queue, close }: OfQueue & Closable): VNode {
  // The dialog keeps its meaning if somebody else does the same meanwhile.
  const [resumes] = useState(queue.isPaused)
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

function Redrive({ queue: { name, dead }, close }: OfQueue & Closable): VNode {
  // The number falls while the dialog is open.
  const [deadAtFirst] = useState(dead)
  const [append, setAppend] = useState(false)
  const [sums, setSums] = useState<Redriven | null>(null)
  const run = () =>
    redriveAll(
      next => write(routes.redriveQueue, { ...ofGroup(name), body: { append, next: next ?? undefined } }),
      setSums,
    )
  return (
    <Dialog title={`Redrive ${name}`} close={close}>
      <ActionForm verb="Redrive" command={dmq('queue redrive', [name], { '--append': append })} run={run}>
        <p>The dead jobs ({count(deadAtFirst)}) become available again, each with all its attempts.</p>
        <Choice
          label="If retention has deleted the original of a job"
          value={append ? 'append' : 'keep'}
          set={chosen => setAppend(chosen === 'append')}
          choices={{ keep: 'It stays dead', append: 'Send its dead letter as a new job' }}
        />
        <p role="status">{sums && outcomeOf(sums)}</p>
      </ActionForm>
    </Dialog>
  )
}

function outcomeOf({ reopened, appended, deleted, unusable, stalled, next }: Redriven): string {
  return [
    `${some(reopened + appended, 'job')} redriven${next === null ? '' : ' so far'}.`,
    deleted > 0 && `Still dead, since their records are deleted: ${count(deleted)}.`,
    unusable > 0 &&
      `Still dead, since their dead letters have no copy that the topic accepts: ${count(unusable)}.`,
    stalled !== null && `It has ended early: ${printable(stalled)}.`,
  ]
    .filter(Boolean)
    .join(' ')
}
