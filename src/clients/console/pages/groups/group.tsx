import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import type { GroupView, SharePartition } from '../../../../shared/protocol/rest/group-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { usePermissions, useRead } from '../../api/use-read.ts'
import { Facts, Problem, Time, Title } from '../../parts/basics.tsx'
import { Charts } from '../../parts/charts.tsx'
import { ActionForm, Dialog, Opener } from '../../parts/dialog.tsx'
import { Explanation } from '../../parts/findings.tsx'
import { PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { go, href } from '../../state/route.ts'
import { count, span } from '../../text/numbers.ts'
import { GroupMark } from './groups.tsx'
import { ResetOffsets } from './reset-offsets.tsx'

type Offset = GroupView['offsets'][number]

export function GroupPage({ group }: { readonly group: string }): VNode {
  const { data, error } = useRead(requestOf(routes.describeGroup, ofGroup(group)))
  const rights = usePermissions({ group })?.group ?? []
  return (
    <>
      <Title name={group} above={<a href="#/groups">Groups</a>}>
        {data && data.offsets.length > 0 && rights.includes('READ') && (
          <Opener label="Reset offsets">{close => <ResetOffsets group={data} close={close} />}</Opener>
        )}
        {data && rights.includes('DELETE') && (
          <Opener label="Delete group">
            {close => (
              <Dialog title={`Delete ${group}`} close={close}>
                <ActionForm
                  verb="Delete"
                  command={commandLine('group delete', [group])}
                  confirm={group}
                  run={() => write(routes.deleteGroup, ofGroup(group)).then(() => go('#/groups'))}
                >
                  <p>This deletes the committed offsets of the group.</p>
                </ActionForm>
              </Dialog>
            )}
          </Opener>
        )}
      </Title>
      {error?.details?.isQueue === true ? (
        <p class="notice">
          This is a queue. <a href={href(['queues', group])}>Open its page</a>
        </p>
      ) : (
        <Problem error={error} />
      )}
      {data && <Group group={data} />}
    </>
  )
}

function SharePartitions({ partitions }: { readonly partitions: readonly SharePartition[] }): VNode {
  return (
    <Table
      label="Partitions"
      rows={partitions}
      keyOf={({ topic, partition }) => `${topic}-${partition}`}
      columns={[
        { title: 'Partition', is: 'long', cell: ({ topic, partition }) => `${topic}-${partition}` },
        { title: 'Start', is: 'number wide', cell: one => count(one.start) },
        { title: 'End', is: 'number wide', cell: one => count(one.end) },
        { title: 'Lag', is: 'number', cell: one => count(one.lag) },
        { title: 'Acquired', is: 'number', cell: one => count(one.running) },
        { title: 'In backoff', is: 'number wide', cell: one => count(one.waiting) },
        { title: 'Blocked', is: 'number wide', cell: one => count(one.blocked) },
      ]}
    />
  )
}

function Group({ group }: { readonly group: GroupView }): VNode {
  const { groupId, members, offsets, coordinator, lag, lagMs = null, lostOffsets, share } = group
  const skip = useSkip()
  const committed = new Set(offsets.map(({ topic, partition }) => `${topic}-${partition}`))
  const assigned = members
    .flatMap(({ assignment }) => assignment)
    .flatMap(({ topic, partitions }) => partitions.map(id => `${topic}-${id}`))
  const uncommitted = [...new Set([...assigned, ...(group.uncommitted ?? [])])].filter(
    name => !committed.has(name),
  )
  const readerOf = ({ topic, partition }: Offset): string =>
    printable(
      members.find(({ assignment }) =>
        assignment.some(one => one.topic === topic && one.partitions.includes(partition)),
      )?.clientId ?? 'nobody',
    )
  return (
    <>
      <div class="summary">
        <Facts
          of={{
            State: <GroupMark {...group} members={members.length} lagMs={lagMs} />,
            Lag: count(lag),
            Behind: span(lagMs),
            ...(lostOffsets ? { 'Lost offsets': count(lostOffsets) } : {}),
            Members: count(members.length),
            Coordinator: `broker ${coordinator}`,
          }}
        />
        {groupId !== '' && <Charts of={{ group: groupId }} titles={{ lag: 'Lag', lagMs: 'Behind' }} />}
      </div>
      <Explanation request={requestOf(routes.explainGroup, ofGroup(groupId))} />
      <h2>{share ? 'Partitions' : 'Offsets'}</h2>
      {share ? (
        <SharePartitions partitions={share.partitions.slice(skip, skip + PAGE_ROWS)} />
      ) : offsets.length === 0 ? (
        <p class="notice">
          It has committed nothing, so its lag is not known. Its consumers may wait for new records only, be
          stuck on their first, or never commit.
        </p>
      ) : (
        <Table
          label="Offsets"
          rows={offsets.slice(skip, skip + PAGE_ROWS)}
          keyOf={({ topic, partition }) => `${topic}-${partition}`}
          columns={[
            {
              title: 'Partition',
              is: 'long',
              cell: ({ topic, partition, offset }) => (
                <a
                  data-row
                  href={href(['topics', topic], { partition, from: offset })}
                >{`${topic}-${partition}`}</a>
              ),
            },
            { title: 'Read by', is: 'key wide', cell: readerOf },
            { title: 'Committed', is: 'number wide', cell: ({ offset }) => count(offset) },
            { title: 'End', is: 'number wide', cell: ({ end }) => count(end) },
            { title: 'Lag', is: 'number', cell: one => count(one.lag) },
            { title: 'Behind', is: 'number', cell: one => span(one.lagMs) },
            {
              title: 'Last commit',
              is: 'number wide',
              cell: ({ committedAt }) => <Time at={committedAt} ago />,
            },
          ]}
        />
      )}
      <Pager total={(share?.partitions ?? offsets).length} />
      {offsets.length > 0 && uncommitted.length > 0 && (
        <p class="notice">
          Nothing is committed for {printable(uncommitted.slice(0, 20).join(', '))}
          {uncommitted.length > 20 ? ' and more' : ''}. The lag leaves that out.
        </p>
      )}
      {members.length > 0 && (
        <>
          <h2>Members</h2>
          <Table
            label="Members"
            rows={members}
            keyOf={({ memberId }) => memberId}
            columns={[
              { title: 'Client', is: 'key', cell: ({ clientId }) => printable(clientId) },
              { title: 'Host', cell: ({ host }) => host },
              {
                title: 'Reads',
                is: 'long',
                cell: ({ assignment }) =>
                  printable(
                    assignment.map(({ topic, partitions }) => `${topic} ${partitions.join(', ')}`).join('; '),
                  ) || 'nothing',
              },
              { title: 'Member id', is: 'key wide', cell: ({ memberId }) => printable(memberId) },
            ]}
          />
        </>
      )}
    </>
  )
}
