import { printable } from 'dmq-wire/base/printable'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { GroupFiguresList, TopicFiguresList } from '../../../shared/protocol/rest/figure-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { read } from '../api/client.ts'
import { useRead } from '../api/use-read.ts'
import { Problem } from '../parts/basics.tsx'
import { type Closable, Dialog, useWork } from '../parts/dialog.tsx'
import { go, href } from '../state/route.ts'

const LIMIT = 8

/** `shown`: the name by which it is found. */
type Match = { readonly kind: 'topic' | 'group' | 'queue'; readonly name: string; readonly shown: string }

/** Finds a topic, a group or a queue by a part of its name. Enter opens the first. */
export function Finder({ close }: Closable): VNode {
  const [text, setText] = useState('')
  const work = useWork()
  const query = { contains: text.trim() || undefined, limit: LIMIT }
  const topics = useRead(requestOf(routes.topicFigures, { query }), 'never')
  const groups = useRead(requestOf(routes.groupFigures, { query }), 'never')
  const queues = useRead(requestOf(routes.listQueues), 'never').data?.queues ?? []
  const matches = matchesOf(text.trim(), queues, topics.data, groups.data)

  // The list may still be that of the letters before.
  const openFirst = async (): Promise<void> => {
    const lists = [read(routes.topicFigures, { query }), read(routes.groupFigures, { query })] as const
    const [first] = matchesOf(text.trim(), queues, ...(await Promise.all(lists)))
    if (first === undefined) return
    close()
    go(href([`${first.kind}s`, first.name]))
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    work.start(openFirst)
  }
  return (
    <Dialog title="Find" close={close}>
      <form onSubmit={submit}>
        <input
          type="search"
          aria-label="Topic, group or queue"
          placeholder="Topic, group or queue"
          value={text}
          onInput={event => setText(event.currentTarget.value)}
        />
      </form>
      <Problem error={work.error ?? topics.error} />
      <ul class="matches">
        {matches.map(({ kind, name, shown }) => (
          <li key={`${kind} ${name}`}>
            <a data-row href={href([`${kind}s`, name])} onClick={close}>
              <span>{printable(shown)}</span> <span class="faint">{kind}</span>
            </a>
          </li>
        ))}
      </ul>
      {topics.data !== null && matches.length === 0 && (
        <p class="faint">No topic, group or queue has this in its name.</p>
      )}
    </Dialog>
  )
}

function matchesOf(
  text: string,
  queues: readonly QueueRow[],
  topics: TopicFiguresList | null,
  groups: GroupFiguresList | null,
): Match[] {
  const all = [
    ...(topics?.topics ?? []).map(({ name }): Match => ({ kind: 'topic', name, shown: name })),
    ...(groups?.groups ?? []).map(({ name }): Match => ({ kind: 'group', name, shown: name })),
    ...queues
      .map(({ name, displayName: shown = name }): Match => ({ kind: 'queue', name, shown }))
      .filter(({ shown }) => shown.includes(text))
      .slice(0, LIMIT),
  ]
  const rank = ({ shown }: Match): number => (shown === text ? 0 : shown.startsWith(text) ? 1 : 2)
  return all.sort((a, b) => rank(a) - rank(b))
}
