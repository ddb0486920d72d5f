import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import type { TopicFigures } from '../../../../shared/protocol/rest/figure-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { write } from '../../api/client.ts'
import { useSession } from '../../api/session.ts'
import { useRead } from '../../api/use-read.ts'
import { Cut, Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { go } from '../../state/route.ts'
import { count, size, some } from '../../text/numbers.ts'
import { Silent } from './topics.tsx'

/** Names all that depends on the topic. */
export function DeleteTopic({ figures, close }: Closable & { readonly figures: TopicFigures }): VNode {
  const { name, records, bytes } = figures
  const seesAll = useSession().cluster.includes('DESCRIBE')
  const queues = useRead(requestOf(routes.listQueues))
  const groups = useRead(requestOf(routes.groupFigures, { query: { topic: name } }))
  const lines = [
    ...(queues.data?.queues ?? []).flatMap(
      ({ displayName, topics, schedule, letterTopic, unread, ...one }) => {
        const queue = `The queue ${printable(displayName ?? one.name)}`
        if (schedule?.topic === name) return `${queue} keeps all its jobs in it.`
        if (letterTopic === name) return `${queue} writes its dead letters to it.`
        return topics.includes(name) ? `${queue} reads it, and loses ${some(unread, 'unread event')}.` : []
      },
    ),
    ...(groups.data?.groups ?? []).map(
      group =>
        `The group ${printable(group.name)} reads it, with ${some(group.members, 'member')} and a lag of ${count(group.lag)}${group.uncommitted && group.lag !== null ? ' or more' : ''}.`,
    ),
  ]
  const isKnown = [queues, groups].every(({ data, error }) => (data ?? error) !== null)
  const run = () => write(routes.deleteTopic, { params: { name } }).then(() => go('#/topics'))
  return (
    <Dialog title={`Delete ${name}`} close={close}>
      <ActionForm
        verb="Delete"
        command={commandLine('topic delete', [name])}
        confirm={name}
        isReady={isKnown}
        run={run}
      >
        <p>
          This deletes {some(records, 'record')} ({size(bytes)}) on all brokers. Only a backup brings them
          back.
        </p>
        {lines.map(line => (
          <p key={line} class="notice">
            {line}
          </p>
        ))}
        <Cut shown={groups.data?.groups.length ?? 0} of={groups.data?.total ?? 0} />
        <Silent brokers={groups.data?.silent ?? []} />
        <Problem error={queues.error ?? groups.error} />
        {!seesAll && <p class="faint">Groups and queues that you may not see may read it too.</p>}
      </ActionForm>
    </Dialog>
  )
}
