import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { rebalanceWaitText } from '../../../../shared/protocol/rest/rebalance-text.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { write } from '../../api/client.ts'
import { useOverview } from '../../api/feed.ts'
import { useSession } from '../../api/session.ts'
import { useRead } from '../../api/use-read.ts'
import { Command, Cut, Empty, sentence, Title } from '../../parts/basics.tsx'
import { ActionForm, Dialog, Opener } from '../../parts/dialog.tsx'
import { PAGE_ROWS, Table } from '../../parts/table.tsx'
import { count, size } from '../../text/numbers.ts'
import { BrokerTable } from './broker-table.tsx'
import { RebalancePlan } from './plans.tsx'

export function BrokersPage(): VNode | null {
  const overview = useOverview()
  const mayAlter = useSession().cluster.includes('ALTER')
  if (overview === null) return null
  const { brokers, partitions, isRebalancing } = overview
  return (
    <>
      <Title name="Brokers">
        {mayAlter && isRebalancing && (
          <Opener label="Stop the rebalance">
            {close => (
              <Dialog title="Stop the rebalance" close={close}>
                <ActionForm
                  verb="Stop"
                  command="dmq rebalance --stop"
                  run={() => write(routes.stopRebalance).then(close)}
                >
                  <p>Moves that have begun go on. No others follow.</p>
                </ActionForm>
              </Dialog>
            )}
          </Opener>
        )}
        {mayAlter && brokers.length > 0 && (
          <Opener label="Rebalance">{close => <RebalancePlan close={close} />}</Opener>
        )}
      </Title>
      {brokers.length > 0 ? (
        <BrokerTable brokers={brokers} />
      ) : (
        <Empty>
          <p>No storage node has registered yet.</p>
          <Command line="dmq storage --help" />
        </Empty>
      )}
      {isRebalancing && <RebalanceState />}
      {partitions.moving + partitions.waitingToMove > 0 && <Moves />}
    </>
  )
}

/** The partitions that move now, and how far they are. */
export function Moves(): VNode {
  const moves = useRead(requestOf(routes.listReassignments), 'version').data?.reassignments ?? []
  const copies = useRead(requestOf(routes.listCopies)).data?.copies ?? []
  const byPartition = Map.groupBy(copies, ({ topic, partition }) => `${topic}-${partition}`)
  const progress = ({ topic, partition, state }: (typeof moves)[number]): VNode | string => {
    const own = byPartition.get(`${topic}-${partition}`)
    if (own === undefined) return state === 'WAITING' ? 'waits for its turn' : 'begins'
    const [all, left] = own.reduce(
      ([sum, rest], { bytes, bytesLeft }) => [sum + bytes, rest + bytesLeft],
      [0, 0],
    )
    return (
      <>
        <progress
          aria-label={`${topic}-${partition} copied`}
          max={all || 1}
          value={Math.max(0, all - left)}
        />{' '}
        {size(left)} left
      </>
    )
  }
  return (
    <>
      <h2>Moves ({count(moves.length)})</h2>
      <Table
        label="Moves"
        rows={moves.toSorted((a, b) => a.state.localeCompare(b.state)).slice(0, PAGE_ROWS)}
        keyOf={({ topic, partition }) => `${topic}-${partition}`}
        columns={[
          { title: 'Partition', cell: ({ topic, partition }) => `${topic}-${partition}` },
          { title: 'To', cell: ({ target }) => target.join(' ') },
          { title: 'For', is: 'wide', cell: ({ cause }) => cause.toLowerCase() },
          { title: 'Progress', cell: progress },
          { title: 'Waits for', is: 'wrap wide', cell: ({ waitsFor }) => waitsFor.join('; ') },
        ]}
      />
      <Cut shown={PAGE_ROWS} of={moves.length} />
    </>
  )
}

function RebalanceState(): VNode {
  const { waitsFor = [] } = useRead(requestOf(routes.describeRebalance)).data ?? {}
  return (
    <p class="notice">
      {['A rebalance is under way.', ...waitsFor.map(one => sentence(rebalanceWaitText(one)))].join(' ')}
    </p>
  )
}
