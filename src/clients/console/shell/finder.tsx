import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { printable } from '../../../shared/base/printable.ts'
import type { GroupFiguresList, TopicFiguresList } from '../../../shared/protocol/rest/figure-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { read } from '../api/client.ts'
import { useRead } from '../api/use-read.ts'
import { Problem } from '../parts/basics.tsx'
import { type Closable, Dialog, useWork } from '../parts/dialog.tsx'
import { go, href } from '../state/route.ts'

type Match = { readonly kind: 'topic' | 'group'; readonly name: string }

/** Finds a topic or a group by a part of its name. Enter opens the first. */
export function Finder({ close }: Closable): VNode {
  const [text, setText] = useState('')
  const work = useWork()
  const query = { contains: text.trim() || undefined, limit: 8 }
  const topics = useRead(requestOf(routes.topicFigures, { query }), 'never')
  const groups = useRead(requestOf(routes.groupFigures, { query }), 'never')
  const matches = matchesOf(text.trim(), topics.data, groups.data)

  // The list may still be that of the letters before.
  const openFirst = async (): Promise<void> => {
    const lists = [read(routes.topicFigures, { query }), read(routes.groupFigures, { query })] as const
    const [first] = matchesOf(text.trim(), ...(await Promise.all(lists)))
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
          aria-label="Topic or group"
          placeholder="Topic or group"
          value={text}
          onInput={event => setText(event.currentTarget.value)}
        />
      </form>
      <Problem error={work.error ?? topics.error} />
      <ul class="matches">
        {matches.map(({ kind, name }) => (
          <li key={`${kind} ${name}`}>
            <a data-row href={href([`${kind}s`, name])} onClick={close}>
              <span>{printable(name)}</span> <span class="faint">{kind}</span>
            </a>
          </li>
        ))}
      </ul>
      {topics.data !== null && matches.length === 0 && (
        <p class="faint">No topic and no group has this in its name.</p>
      )}
    </Dialog>
  )
}

function matchesOf(text: string, topics: TopicFiguresList | null, groups: GroupFiguresList | null): Match[] {
  const all = [
    ...(topics?.topics ?? []).map(({ name }): Match => ({ kind: 'topic', name })),
    ...(groups?.groups ?? []).map(({ name }): Match => ({ kind: 'group', name })),
  ]
  const rank = ({ name }: Match): number => (name === text ? 0 : name.startsWith(text) ? 1 : 2)
  return all.sort((a, b) => rank(a) - rank(b))
}
