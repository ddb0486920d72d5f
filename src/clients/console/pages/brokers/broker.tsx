import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { write } from '../../api/client.ts'
import { isSilent, useOverview } from '../../api/feed.ts'
import { useSession } from '../../api/session.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Facts, Time, Title } from '../../parts/basics.tsx'
import { Charts } from '../../parts/charts.tsx'
import { ActionForm, Dialog, Opener } from '../../parts/dialog.tsx'
import { Explanation } from '../../parts/findings.tsx'
import { href } from '../../state/route.ts'
import { useStore } from '../../state/store.ts'
import { count, size, UNKNOWN } from '../../text/numbers.ts'
import { type Broker, BrokerMark, diskText } from './broker-table.tsx'
import { Moves } from './brokers.tsx'
import { BrokerPlan } from './plans.tsx'

export function BrokerPage({ id }: { readonly id: string }): VNode | null {
  const brokerId = Number(id)
  const overview = useOverview()
  if (overview === null) return null
  const broker = overview.brokers.find(one => one.brokerId === brokerId)
  return (
    <>
      <Title name={`Broker ${id}`} above={<a href="#/brokers">Brokers</a>}>
        {broker && <Actions broker={broker} />}
      </Title>
      {broker === undefined ? (
        <Empty>
          <p>No broker of this id is registered.</p>
        </Empty>
      ) : (
        <>
          <div class="summary">
            <Facts
              of={{
                State: <BrokerMark broker={broker} />,
                Leads: count(broker.leaders),
                Replicas: count(broker.replicas),
                Disk: `${diskText(broker)}, ${size(broker.resources.diskBytesFree)} free`,
                Heartbeat:
                  broker.lastHeartbeatAt === null ? UNKNOWN : <Time at={broker.lastHeartbeatAt} ago />,
              }}
            />
            <Charts
              of={{ broker: brokerId }}
              titles={{ rate: 'Written', readRate: 'Read', bytes: 'Holds' }}
            />
          </div>
          {broker.drain !== null && <DrainProgress broker={broker} />}
          <Explanation request={requestOf(routes.explainBroker, { params: { brokerId } })} />
          <Facts
            of={{
              Address: `${broker.host}:${broker.port}`,
              'Kafka clients':
                printable(
                  broker.listeners.map(({ name, host, port }) => `${name}://${host}:${port}`).join(', '),
                ) || 'not served',
              Rack: printable(broker.rack ?? 'none'),
              Host: `${broker.hostId ?? brokerId}`,
              Started: <Time at={broker.registeredAt} />,
              History: <a href={href(['timeline'], { broker: brokerId })}>Time line</a>,
            }}
          />
          {broker.drain?.mode === 'DECOMMISSION' && overview.partitions.moving > 0 && <Moves />}
        </>
      )}
    </>
  )
}

function Actions({ broker: { brokerId, drain, status } }: { readonly broker: Broker }): VNode {
  const mayAlter = useSession().cluster.includes('ALTER')
  const plan = (label: string, action: 'lose-broker' | 'drain' | 'decommission'): VNode => (
    <Opener key={action} label={label}>
      {close => <BrokerPlan {...{ brokerId, action, close }} />}
    </Opener>
  )
  return (
    <>
      {status !== 'OFFLINE' && plan('What if it is lost', 'lose-broker')}
      {mayAlter && drain === null && status !== 'OFFLINE' && plan('Drain', 'drain')}
      {mayAlter && drain?.mode !== 'DECOMMISSION' && plan('Decommission', 'decommission')}
      {mayAlter && drain !== null && (
        <Opener key="undrain" label="Take back">
          {close => (
            <Dialog title={`Take broker ${brokerId} back`} close={close}>
              <ActionForm
                verb="Take back"
                command={commandLine('broker undrain', [brokerId])}
                run={() => write(routes.undrain, { params: { brokerId } }).then(close)}
              >
                <p>
                  It leads again and gets new replicas. Replicas that have moved away stay there until a
                  rebalance.
                </p>
              </ActionForm>
            </Dialog>
          )}
        </Opener>
      )}
    </>
  )
}

const ENDINGS = {
  UNDER_WAY: '',
  STUCK: 'Stuck.',
  NEEDED: 'Do not stop it now.',
  DONE: 'Done: the broker can be stopped.',
}

/** The state is that of the overview, which has what only the controller hears. */
function DrainProgress({ broker: { brokerId, drain } }: { readonly broker: Broker }): VNode | null {
  const isOld = useStore(isSilent)
  const { data } = useRead(requestOf(routes.describeDrain, { params: { brokerId } }))
  if (data === null || data.mode === null) return null
  const [what, { atStart, left }] =
    data.mode === 'DRAIN' ? ['leaderships', data.leaders] : ['replicas', data.replicas]
  return (
    <p class="progress">
      <progress
        aria-label={`${what} moved`}
        max={atStart || 1}
        value={data.done ? atStart || 1 : data.moved}
      />
      {count(data.moved)} of {count(atStart)} {what} moved. {!data.done && `${count(left)} left. `}
      {!isOld && ENDINGS[drain?.state ?? 'UNDER_WAY']}
    </p>
  )
}
