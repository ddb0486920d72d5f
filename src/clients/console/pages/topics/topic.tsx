import type { VNode } from 'preact'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { typedRequest } from '../../api/client.ts'
import { usePermissions, useRead } from '../../api/use-read.ts'
import { Empty, Facts, NoPermission, Problem, Tabs, Title } from '../../parts/basics.tsx'
import { Charts } from '../../parts/charts.tsx'
import { Opener } from '../../parts/dialog.tsx'
import { href } from '../../state/route.ts'
import { count, size } from '../../text/numbers.ts'
import { GroupList } from '../groups/groups.tsx'
import { TopicHistory } from '../past/timeline.tsx'
import { QueueList } from '../queues/queues.tsx'
import { Records } from '../records/records.tsx'
import { WriteRecord } from '../records/write-record.tsx'
import { Partitions } from './partitions.tsx'
import { Settings } from './settings.tsx'
import { LastWrite, TopicMark } from './topics.tsx'

const TABS = ['Records', 'Partitions', 'Groups', 'Queues', 'Settings', 'History']

export function TopicPage({
  topic,
  tab: given,
}: {
  readonly topic: string
  readonly tab: string | undefined
}): VNode {
  const { data, error } = useRead(typedRequest(routes.topicFigures, { query: { name: topic } }))
  const tab = TABS.some(name => name.toLowerCase() === given) ? given : 'records'
  const rights = usePermissions({ topic })
  const figures = data?.topics[0]
  const may = (operation: string): boolean => rights?.topic.includes(operation) === true
  const tabs = TABS.map(
    name => [name, href(['topics', topic, name.toLowerCase()]), name.toLowerCase() === tab] as const,
  )
  return (
    <>
      <Title name={topic} above={<a href="#/topics">Topics</a>}>
        {figures && may('WRITE') && (
          <Opener label="Write a record">{close => <WriteRecord topic={topic} close={close} />}</Opener>
        )}
      </Title>
      <Problem error={error} />
      {data?.total === 0 && (
        <Empty>
          <p>There is no topic of this name, or you may not see it.</p>
        </Empty>
      )}
      {figures && rights && (
        <>
          <div class="summary">
            <Facts
              of={{
                State: <TopicMark {...figures} />,
                Records: count(figures.records),
                Size: size(figures.bytes),
                Partitions: `${count(figures.partitions)} × ${figures.replicationFactor}`,
                'Last write': <LastWrite {...figures} />,
              }}
            />
            <Charts of={{ topic }} titles={{ rate: 'Written', readRate: 'Read', bytes: 'Size' }} />
          </div>
          <Tabs label="Topic" tabs={tabs} />
          {tab === 'records' &&
            (may('READ') ? (
              <Records figures={figures} mayWrite={may('WRITE')} />
            ) : (
              <NoPermission to="read these records; their offsets, times and sizes are under Partitions" />
            ))}
          {tab === 'partitions' && <Partitions topic={topic} />}
          {tab === 'groups' && <GroupList topic={topic} />}
          {tab === 'queues' && <QueueList topic={topic} />}
          {tab === 'settings' && <Settings figures={figures} rights={rights} />}
          {tab === 'history' && <TopicHistory topic={topic} />}
        </>
      )}
    </>
  )
}
