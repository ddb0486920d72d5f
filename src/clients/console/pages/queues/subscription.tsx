// What a queue reads of its topic, and how far it is.

import { printable } from 'dmq-wire/base/printable'
import type { QueueRow, QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { VNode } from 'preact'
import { Empty, Facts, Mark } from '../../parts/basics.tsx'
import { Opener } from '../../parts/dialog.tsx'
import { PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { href } from '../../state/route.ts'
import { count, span } from '../../text/numbers.ts'
import { Replay } from './replay.tsx'

/** Null: it reads none, or none that this user may know of. */
export function topicOf({ topics: [topic], schedule }: QueueRow): string | null {
  return topic === undefined || topic === schedule?.topic ? null : topic
}

export function TopicLink({ queue }: { readonly queue: QueueRow }): VNode {
  const topic = topicOf(queue)
  if (topic !== null) return <a href={href(['topics', topic])}>{topic}</a>
  return <span class="faint">{queue.topics.length === 0 ? 'not shown' : 'none'}</span>
}

const STOPS = { dead: 'too many dead jobs', full: 'its node is full', fault: 'waits' }

function StateMark({ subscription }: QueueRow): VNode {
  if (subscription === undefined) return <Mark look="UNKNOWN" />
  const { stoppedBy, replaying } = subscription
  if (stoppedBy !== null) return <Mark look="AT_RISK">stopped: {STOPS[stoppedBy]}</Mark>
  return replaying > 0 ? <Mark look="MOVING">replays</Mark> : <Mark look="SERVED">reads</Mark>
}

export function Subscription({
  queue,
  mayReplay,
}: {
  readonly queue: QueueView
  readonly mayReplay: boolean
}): VNode {
  const { settings, subscription, partitions } = queue
  const skip = useSkip()
  const topic = topicOf(queue)
  if (topic === null)
    return (
      <Empty>
        <p>
          {queue.topics.length === 0
            ? 'You lack the permission DESCRIBE on the topic of this queue.'
            : 'This queue reads no topic. It has only the jobs that are sent to it.'}
        </p>
      </Empty>
    )
  const { replaying = 0, parked = 0, fault = null } = subscription ?? {}
  return (
    <>
      <div class="title">
        <Facts
          of={{
            Subscription: <StateMark {...queue} />,
            ...(settings !== null && {
              Where: settings.where ? <code>{printable(settings.where)}</code> : 'all events',
              'Key by': settings.keyBy ? <code>{printable(settings.keyBy)}</code> : "the record's key",
            }),
            Unread: count(queue.unread),
            ...(replaying > 0 && { 'Of a replay': count(replaying) }),
            ...(parked > 0 && { 'Parked behind their keys': `up to ${count(parked)}` }),
          }}
        />
        <div class="tools">
          {mayReplay && <Opener label="Replay">{close => <Replay queue={queue} close={close} />}</Opener>}
        </div>
      </div>
      {fault !== null && <p class="notice">{printable(fault)}</p>}
      <Table
        label="Partitions"
        rows={partitions.slice(skip, skip + PAGE_ROWS)}
        keyOf={({ partition }) => partition}
        columns={[
          {
            title: 'Partition',
            is: 'long',
            cell: ({ partition, start }) => (
              <a data-row href={href(['topics', topic], { partition, from: start, where: settings?.where })}>
                {`${topic}-${partition}`}
              </a>
            ),
          },
          { title: 'Next', is: 'number wide', cell: one => count(one.start) },
          { title: 'End', is: 'number wide', cell: one => count(one.end) },
          { title: 'Unread', is: 'number', cell: one => count(one.unread) },
          { title: 'Oldest', is: 'number', cell: one => span(one.oldestAvailableMs) },
        ]}
      />
      <Pager total={partitions.length} />
    </>
  )
}
