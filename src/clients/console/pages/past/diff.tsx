import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { useRead } from '../../api/use-read.ts'
import { Copy, Problem } from '../../parts/basics.tsx'
import { Field, useFields } from '../../parts/fields.tsx'
import { Change, PartitionChanges } from '../../parts/partition-changes.tsx'
import { go, href, hrefWith, useQuery } from '../../state/route.ts'

export function DiffForm(): VNode {
  const { from = '', to = '' } = useQuery()
  const [fields, bind] = useFields({ from, to })
  const submit = (event: Event): void => {
    event.preventDefault()
    go(hrefWith({ from: fields.from.trim() || 0, to: fields.to.trim() }))
  }
  return (
    <form class="tools inline" onSubmit={submit}>
      <Field label="From version" kind="number" {...bind('from')} />
      <Field label="to version" kind="number" hint="now" {...bind('to')} />
      <button type="submit">Compare</button>
    </form>
  )
}

export function Diff({ from, to }: { readonly from: number; readonly to: number }): VNode {
  const { data, error } = useRead(requestOf(routes.showDiff, { query: { from, to } }), 'never')
  const diff = data?.from === from && data.to === to ? data : null
  const section = useRef<HTMLElement>(null)
  useEffect(() => void section.current?.scrollIntoView({ block: 'nearest' }), [from, diff === null])
  return (
    <section ref={section} aria-label="Difference" class="diff">
      <div class="title">
        <h2>
          From version {from} to {to}
        </h2>
        <div class="tools">
          <Copy text={new URL(href(['timeline'], { from, to }), location.href).href} label="Copy link" />
          <a class="button" href={hrefWith({ from: null, to: null })}>
            Close
          </a>
        </div>
      </div>
      <Problem error={error} />
      {diff !== null && (
        <>
          {diff.brokers.length + diff.partitions.length + diff.others.length === 0 && <p>Nothing differs.</p>}
          <ul>
            {diff.brokers.map(({ brokerId, before, after }) => (
              <li key={`b${brokerId}`}>
                broker {brokerId}: <Change from={before ?? 'not registered'} to={after ?? 'not registered'} />
              </li>
            ))}
            {diff.others.map(({ version, text }) => (
              <li key={version}>{printable(text)}</li>
            ))}
          </ul>
          <PartitionChanges label="Partitions that differ" changes={diff.partitions} />
          {!diff.complete && (
            <p class="notice">
              More has changed: the history keeps a thousand partitions of each change, and this list as many.
            </p>
          )}
        </>
      )}
    </section>
  )
}
