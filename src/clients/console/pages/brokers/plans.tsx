import { commandLine } from 'dmq-wire/base/command-line'
import type { VNode } from 'preact'
import type { Static } from 'typebox'
import type { PlanSchema } from '../../../../shared/protocol/rest/history-schemas.ts'
import type { RebalanceAnswer } from '../../../../shared/protocol/rest/move-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { write } from '../../api/client.ts'
import { Cut, Mark } from '../../parts/basics.tsx'
import type { Closable } from '../../parts/dialog.tsx'
import { Change, PartitionChanges } from '../../parts/partition-changes.tsx'
import { PlanDialog } from '../../parts/plan.tsx'
import { Table } from '../../parts/table.tsx'
import { count, some } from '../../text/numbers.ts'

export type PlanView = Static<typeof PlanSchema>
type Rebalance = Static<typeof RebalanceAnswer>

const VERBS = { drain: 'Drain', decommission: 'Decommission' }

export function BrokerPlan({
  brokerId,
  action,
  close,
}: Closable & { readonly brokerId: number; readonly action: keyof typeof VERBS | 'lose-broker' }): VNode {
  const make = () => write(routes.plan, { body: { action, brokerId } })
  const show = (plan: PlanView): VNode => <Outcome plan={plan} />
  if (action === 'lose-broker')
    return (
      <PlanDialog title={`If broker ${brokerId} is lost`} close={close} make={make}>
        {show}
      </PlanDialog>
    )
  const apply = (ifVersion: number) =>
    write(action === 'drain' ? routes.drain : routes.decommission, {
      params: { brokerId },
      query: { ifVersion },
    })
  return (
    <PlanDialog
      title={`${VERBS[action]} broker ${brokerId}`}
      close={close}
      make={make}
      action={{ verb: VERBS[action], command: commandLine(`broker ${action}`, [brokerId]), apply }}
    >
      {show}
    </PlanDialog>
  )
}

function Outcome({ plan }: { readonly plan: PlanView }): VNode {
  const { changed, newLeaders, leaderless, underMinIsr, brokers, notes, refused, moves, stays } = plan
  const warning = (partitions: { count: number; first: string[] }, text: string): VNode | false =>
    partitions.count > 0 && (
      <p>
        <Mark look="BROKEN">{some(partitions.count, 'partition')}</Mark> {text}:{' '}
        {partitions.first.slice(0, 10).join(', ')}
        {partitions.count > 10 && ` and ${count(partitions.count - 10)} more`}
      </p>
    )
  return (
    <>
      <p>
        {some(newLeaders, 'partition')} would get another leader
        {moves && `, and ${some(moves.count, 'replica')} would move`}.
      </p>
      {warning(leaderless, 'would have no leader')}
      {warning(underMinIsr, 'would refuse writes with acks=all')}
      {stays !== undefined && stays.count > 0 && (
        <p class="notice">
          {some(stays.count, 'replica')} would stay, such as {stays.first[0]!.topic}-
          {stays.first[0]!.partition}: {stays.first[0]!.why}
        </p>
      )}
      {[...notes, ...refused.map(({ message }) => message)].map(note => (
        <p key={note} class="notice">
          {note}
        </p>
      ))}
      {brokers.length > 0 && (
        <Table
          label="Load"
          rows={brokers}
          keyOf={({ brokerId }) => brokerId}
          columns={[
            { title: 'Broker', cell: ({ brokerId }) => brokerId },
            {
              title: 'Leads',
              cell: ({ before, after }) => <Change from={before.leaders} to={after.leaders} />,
            },
            {
              title: 'Replicas',
              cell: ({ before, after }) => <Change from={before.replicas} to={after.replicas} />,
            },
          ]}
        />
      )}
      <PartitionChanges label="Partitions that change" changes={changed.first} />
      <Cut shown={changed.first.length} of={changed.count} />
    </>
  )
}

export function RebalancePlan({ close }: Closable): VNode {
  const action = {
    verb: 'Rebalance',
    command: 'dmq rebalance',
    isReady: ({ moves }: Rebalance) => moves.length > 0,
    apply: (ifVersion: number) => write(routes.rebalance, { query: { ifVersion }, body: {} }),
  }
  return (
    <PlanDialog
      title="Rebalance"
      close={close}
      make={() => write(routes.rebalance, { body: { dryRun: true } })}
      action={action}
    >
      {({ moves, copies, complete }) =>
        moves.length === 0 ? (
          <p>Balanced: nothing to move.</p>
        ) : (
          <>
            <p>
              {some(moves.length, 'partition')} would change, and {some(copies, 'replica')} would be copied.
              {complete ? '' : ' More follow when these are done.'}
            </p>
            <Table
              label="Planned moves"
              rows={moves}
              keyOf={({ topic, partition }) => `${topic}-${partition}`}
              columns={[
                { title: 'Partition', cell: ({ topic, partition }) => `${topic}-${partition}` },
                {
                  title: 'Replicas',
                  cell: ({ from, to }) => <Change from={from.join(' ')} to={to.join(' ')} />,
                },
                { title: 'Why', is: 'wrap wide', cell: ({ reason }) => reason },
              ]}
            />
          </>
        )
      }
    </PlanDialog>
  )
}
