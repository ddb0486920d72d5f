import type { VNode } from 'preact'
import { Choice, Field, TimeField, timeAgo, useFields } from '../../parts/fields.tsx'
import { go, hrefWith } from '../../state/route.ts'
import type { Wanted } from './use-search.ts'

const KINDS = { newest: 'the newest', earliest: 'the oldest', time: 'a time', offset: 'an offset' }

/** Puts a search into the address. `onSearch` is called also if it is the same. */
export function SearchForm({
  wanted,
  onSearch,
}: {
  readonly wanted: Wanted
  readonly onSearch: () => void
}): VNode {
  const { from, isLive } = wanted
  const kind = from === '' ? 'newest' : from === 'earliest' ? from : /^\d+$/.test(from) ? 'offset' : 'time'
  const [fields, bind] = useFields({
    kind,
    time: kind === 'time' ? from : timeAgo(600_000),
    offset: kind === 'offset' ? from : '0',
    filter: wanted.filter,
    where: wanted.where,
    partition: wanted.partition,
  })
  const search = (live: boolean): void => {
    const { filter, where, partition, time, offset } = fields
    const places: Record<string, string> = { earliest: 'earliest', time, offset: offset.trim() }
    go(
      hrefWith({
        filter,
        where,
        partition: partition.trim(),
        from: live ? null : places[fields.kind],
        live,
        record: null,
      }),
    )
    onSearch()
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    search(false)
  }
  return (
    <form class="search" onSubmit={submit}>
      <Field label="Contains" hint="in key, value or headers; case matters" {...bind('filter')} />
      <Field label="Where" hint='total > 100 and customer.id = "c-7"' {...bind('where')} />
      <Field label="Partition" hint="all" kind="number" {...bind('partition')} />
      <Choice label="From" choices={KINDS} {...bind('kind')} />
      {fields.kind === 'time' && <TimeField {...bind('time')} />}
      {fields.kind === 'offset' && <Field label="Offset" kind="number" {...bind('offset')} />}
      <button type="submit" class="first">
        Search
      </button>
      <button type="button" onClick={() => search(!isLive)}>
        {isLive ? 'Stop following' : 'Follow'}
      </button>
    </form>
  )
}
