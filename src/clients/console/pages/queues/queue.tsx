import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { usePermissions, useRead } from '../../api/use-read.ts'
import { Empty, Facts, Problem, Tabs, Title } from '../../parts/basics.tsx'
import { Charts } from '../../parts/charts.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Explanation } from '../../parts/findings.tsx'
import { PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { go, href, hrefWith, replace, route, useQuery } from '../../state/route.ts'
import { useStore } from '../../state/store.ts'
import { count, span } from '../../text/numbers.ts'
import type { Rights } from './jobs/actions.ts'
import { JobPage } from './jobs/job.tsx'
import { addressIn } from './jobs/job-address.ts'
import { Jobs } from './jobs/jobs.tsx'
import { KeyPage } from './key.tsx'
import { Keys } from './keys.tsx'
import { Limits, limitFacts } from './limits.tsx'
import { QueueMark } from './queues.tsx'
import { Repeating } from './repeating.tsx'
import { Subscription, TopicLink, topicOf } from './subscription.tsx'

const TABS = {
  jobs: 'Jobs',
  keys: 'Keys',
  repeating: 'Repeating',
  workers: 'Workers',
  subscription: 'Subscription',
}
const CHARTS = {
  lag: 'Backlog',
  waitMs: 'Mean wait',
  runMs: 'Mean run time',
  finishedRate: 'Finished',
  failedRate: 'Failed',
}

type OfQueue = { readonly queue: QueueView }

export function QueuePage({
  queue: name,
  tab = 'jobs',
}: {
  readonly queue: string
  readonly tab?: string | undefined
}): VNode | null {
  const { data: queue, error } = useRead(requestOf(routes.describeQueue, ofGroup(name)))
  const onGroup = usePermissions({ group: name })?.group ?? []
  const schedule = queue?.schedule?.topic
  const onSchedule = usePermissions(schedule === undefined ? null : { topic: schedule })?.topic ?? []
  const rights = {
    onQueue: onGroup.includes('READ'),
    onSchedule: onSchedule.includes('WRITE'),
  }
  const query = useQuery()
  const address = addressIn(query)
  if (useRedirect(name, queue === null && error !== null)) return null
  if (queue !== null && address !== null)
    return <JobPage key={`${address.by} ${address.job}`} queue={queue} rights={rights} address={address} />

  if (queue !== null && query.key !== undefined)
    return <KeyPage key={query.key} queue={queue} name={query.key} rights={rights} />
  const mayConfigure = onGroup.includes('ALTER_CONFIGS')
  return (
    <>
      <Title name={queue?.displayName ?? name} above={<a href="#/queues">Queues</a>}>
        <FindJob />
        {queue?.settings && mayConfigure && (
          <Opener label="Limits">
            {close => <Limits queue={queue} settings={queue.settings!} close={close} />}
          </Opener>
        )}
        {queue && mayConfigure && (
          <Opener label={queue.isPaused || queue.heldUntil ? 'Resume' : 'Pause'}>
            {close => <Pause queue={queue} close={close} />}
          </Opener>
        )}
      </Title>
      <Problem error={error} />
      {queue && (
        <>
          <Facts
            of={{
              State: <QueueMark queue={queue} />,
              Workers: <a href={href(['queues', name, 'workers'])}>{count(queue.workers.length)}</a>,
              Topic: <TopicLink queue={queue} />,
              ...(queue.unread !== undefined &&
                topicOf(queue) !== null && {
                  'Unread events': <a href={href(['queues', name, 'subscription'])}>{count(queue.unread)}</a>,
                }),
              ...(queue.available > 0 && { 'Oldest available': span(queue.oldestAvailableMs) }),
              ...(queue.running > 0 && { 'Longest running': span(queue.oldestRunningMs ?? 0) }),
              ...(queue.oldestBlockedMs && { 'Oldest blocked': span(queue.oldestBlockedMs) }),
              ...ruleFacts(queue),
              ...limitFacts(queue.settings),
              ...(queue.settings?.deadMax && { 'Dead jobs kept': count(queue.settings.deadMax) }),
              ...(queue.settings?.deadMs && { 'Dead jobs kept for': span(queue.settings.deadMs) }),
              ...(queue.usualDead && { 'Usual dead jobs': count(queue.usualDead) }),
            }}
          />
          <Charts of={{ queue: name }} titles={CHARTS} />
          <Explanation request={requestOf(routes.explainGroup, ofGroup(name))} except="JOBS_DEAD" />
          <Tabs
            label="Queue"
            tabs={Object.entries(TABS).map(
              ([id, text]) => [text, href(['queues', name, id]), id === tab] as const,
            )}
          />
          <Tab key={tab} queue={queue} tab={tab} rights={rights} />
        </>
      )}
    </>
  )
}

function ruleFacts({ settings, isBullmq }: QueueView): Record<string, string> {
  if (settings === null) return {}
  const { attempts, lockMs, backoff, backoffMs, order } = settings
  return {
    // BullMQ has these with each job and each worker.
    ...(!isBullmq && {
      Attempts: count(attempts),
      Lock: span(lockMs),
      Backoff: backoff === 'off' ? 'off' : `${backoff}, from ${span(backoffMs)}`,
    }),
    ...(order === 'key' && { Order: 'by key' }),
  }
}

/** Leads on from an old link, and from the name that an application gave its queue. Returns true while it does. */
function useRedirect(name: string, isUnknown: boolean): boolean {
  const here = useStore(route)
  const { data } = useRead(isUnknown ? requestOf(routes.listQueues) : null, 'never')
  const meant = data?.queues.find(one => one.displayName === name && one.name !== name)
  const address = meant === undefined ? null : href(['queues', meant.name, ...here.path.slice(2)], here.query)
  useEffect(() => {
    if (address !== null) replace(address)
  }, [address])
  return address !== null
}

function FindJob(): VNode {
  const find = (event: Event): void => {
    event.preventDefault()
    const job = `${new FormData(event.currentTarget as HTMLFormElement).get('job')}`.trim()
    if (job !== '') go(hrefWith({ job }))
  }
  return (
    <form onSubmit={find}>
      <input type="search" name="job" aria-label="Open a job" placeholder="Open a job by its id" />
    </form>
  )
}

function Tab({ queue, tab, rights }: OfQueue & { readonly tab: string; readonly rights: Rights }): VNode {
  if (tab === 'keys') return <Keys queue={queue.name} mayChange={rights.onSchedule} />
  if (tab === 'workers') return <Workers queue={queue} />
  if (tab === 'subscription')
    return <Subscription queue={queue} mayReplay={rights.onQueue && rights.onSchedule} />
  if (tab !== 'repeating') return <Jobs queue={queue} rights={rights} />
  if (queue.schedule !== null) return <Repeating queue={queue.name} topic={queue.schedule.topic} />
  return (
    <Empty>
      <p>This queue has no topic for delayed jobs that you may see. dmq queue create adds one.</p>
    </Empty>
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
        keyOf={({ name }) => name}
        columns={[
          { title: 'Name', is: 'long', cell: ({ name }) => printable(name) },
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
    <Dialog title={`${verb} ${queue.displayName ?? queue.name}`} close={close}>
      <ActionForm
        verb={verb}
        command={commandLine(`queue ${verb.toLowerCase()}`, [queue.name])}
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
