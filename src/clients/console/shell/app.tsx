import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { session } from '../api/session.ts'
import { useRead } from '../api/use-read.ts'
import { AccessPage } from '../pages/access/access.tsx'
import { AuditPage } from '../pages/audit.tsx'
import { BrokerPage } from '../pages/brokers/broker.tsx'
import { BrokersPage } from '../pages/brokers/brokers.tsx'
import { GroupPage } from '../pages/groups/group.tsx'
import { GroupsPage } from '../pages/groups/groups.tsx'
import { NowPage } from '../pages/now.tsx'
import { ReplayPage } from '../pages/past/replay.tsx'
import { TimelinePage } from '../pages/past/timeline.tsx'
import { QueuePage } from '../pages/queues/queue.tsx'
import { QueuesPage } from '../pages/queues/queues.tsx'
import { QuorumPage } from '../pages/quorum.tsx'
import { SubjectPage } from '../pages/schemas/subject.tsx'
import { SubjectsPage } from '../pages/schemas/subjects.tsx'
import { TopicPage } from '../pages/topics/topic.tsx'
import { TopicsPage } from '../pages/topics/topics.tsx'
import { Empty, NoPermission, Title } from '../parts/basics.tsx'
import { route } from '../state/route.ts'
import { theme } from '../state/settings.ts'
import { useStore } from '../state/store.ts'
import { Header } from './header.tsx'
import { LoginForm } from './login.tsx'
import { PLACES } from './places.ts'
import { Announcer, Silence } from './silence.tsx'

export function App(): VNode {
  const caller = useStore(session)
  const { path } = useStore(route)
  const look = useStore(theme)
  const main = useRef<HTMLElement>(null)
  const page = path.slice(0, 2).join('/')
  useLayoutEffect(() => {
    document.documentElement.dataset.theme = look
  }, [look])
  // Keys and screen readers go on at the top of a new page. A later effect would take the focus from a field.
  useLayoutEffect(() => {
    if (document.querySelector('dialog[open]') === null) main.current?.focus()
    scrollTo(0, 0)
  }, [page])
  useLayoutEffect(() => document.querySelector<HTMLElement>('.gate input')?.focus(), [caller === 'needed'])

  if (caller === 'needed')
    return (
      <main class="gate">
        <Title name="Log in to DMQ" />
        <LoginForm />
      </main>
    )
  return (
    <>
      <Header />
      <main ref={main} tabIndex={-1}>
        <Silence />
        {caller !== null && (
          <Page
            key={`${caller.principal} ${page}`}
            path={path}
            seesCluster={caller.cluster.includes('DESCRIBE')}
          />
        )}
        <Announcer />
      </main>
    </>
  )
}

function Page({
  path: [place = '', name, tab],
  seesCluster,
}: {
  readonly path: readonly string[]
  readonly seesCluster: boolean
}): VNode {
  if (place === 'topics' && name !== undefined) return <TopicPage topic={name} tab={tab} />
  if (place === 'topics') return <TopicsPage />
  if (place === '' && !seesCluster) return <OwnPlace />
  if (place === 'groups') return name === undefined ? <GroupsPage /> : <GroupPage group={name} />
  if (place === 'queues') return name === undefined ? <QueuesPage /> : <QueuePage queue={name} tab={tab} />
  if (place === 'schemas') return name === undefined ? <SubjectsPage /> : <SubjectPage subject={name} />
  if (place === 'audit') return <AuditPage />
  const known = PLACES.find(({ path }) => path === place)
  if (known === undefined || !seesCluster)
    return (
      <>
        <Title name={known?.name ?? 'No such page'} />
        {known === undefined ? (
          <Empty>
            <a href="#/">Go to the first page</a>
          </Empty>
        ) : (
          <NoPermission to="describe the cluster" />
        )}
      </>
    )
  if (place === 'brokers') return name === undefined ? <BrokersPage /> : <BrokerPage id={name} />
  if (place === 'quorum') return <QuorumPage />
  if (place === 'timeline') return name === 'replay' ? <ReplayPage /> : <TimelinePage />
  return place === 'access' ? <AccessPage /> : <NowPage />
}

/** The first page of a user who may not see the cluster. */
function OwnPlace(): VNode | null {
  const { data, error } = useRead(requestOf(routes.listQueues), 'version')
  if (data === null && error === null) return null
  return data?.queues.length ? <QueuesPage /> : <TopicsPage />
}
