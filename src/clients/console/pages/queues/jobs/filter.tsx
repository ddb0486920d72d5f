import { printable } from 'dmq-wire/base/printable'
import { PHASES, PHASES_OF, type Phase, STATE_FILTERS, type StateFilter } from 'dmq-wire/rest/job-phases'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import type { PhaseCounts } from 'dmq-wire/rest/queue-view-schemas'
import type { VNode } from 'preact'
import { go, hrefWith, useQuery } from '../../../state/route.ts'
import { isGiven } from '../../../text/given.ts'
import { count } from '../../../text/numbers.ts'

/** Which jobs the tab shows. `filter` undefined: all of these states. */
export type Matches = {
  readonly state: StateFilter
  readonly phases: readonly Phase[]
  readonly filter: DeadFilter | undefined
}

export function useMatches(): Matches {
  const { state: asked, search, where, jobName, key, reason: reasonGroup } = useQuery()
  const state = STATE_FILTERS.find(one => one === asked) ?? 'all'
  const given = Object.entries({ search, where, jobName, key, reasonGroup }).filter(isGiven)
  return { state, phases: PHASES_OF[state], filter: given.length > 0 ? Object.fromEntries(given) : undefined }
}

export function sumOf(counts: PhaseCounts, phases: readonly Phase[]): number | null {
  return phases.some(phase => counts[phase] === null)
    ? null
    : phases.reduce((sum, phase) => sum + counts[phase]!, 0)
}

export function States({
  counts,
  matches: { state, phases },
}: {
  /** Null: nobody counts the jobs that are meant. */
  readonly counts: PhaseCounts | null
  readonly matches: Matches
}): VNode {
  return (
    <nav class="states" aria-label="States">
      {(['all', ...PHASES] as const).map(one => {
        const jobs = counts && sumOf(counts, PHASES_OF[one])
        const isChosen = one === 'all' || state === 'all' ? one === state : phases.includes(one)
        return (
          <a
            key={one}
            href={hrefWith({ state: one === 'all' ? null : one, after: null, reason: null })}
            aria-current={isChosen ? 'true' : undefined}
          >
            {one}{' '}
            {counts && (
              <b class={jobs === 0 ? 'faint' : one === 'dead' ? 'trouble' : undefined}>{count(jobs)}</b>
            )}
          </a>
        )
      })}
    </nav>
  )
}

/** A search reads for seconds, so it begins with Enter and not with each key. `again`: the same was asked for once more. */
export function Search({
  filter: { search = '', where = '', jobName, key, reasonGroup } = {},
  again,
}: {
  readonly filter: DeadFilter | undefined
  readonly again: () => void
}): VNode {
  const submit = (event: Event): void => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    go(
      hrefWith({ search: `${form.get('search')}`.trim(), where: `${form.get('where')}`.trim(), after: null }),
    )
    again()
  }
  const narrowed = (label: string, name: 'jobName' | 'key' | 'reason', text: string): VNode => (
    <a
      class="button narrowed"
      href={hrefWith({ [name]: null, after: null })}
      aria-label={`${label}: ${printable(text)}. Remove this filter`}
    >
      ✕ {label}: {printable(text)}
    </a>
  )
  return (
    <form key={`${search}\n${where}`} class="tools job-search" onSubmit={submit}>
      <input
        type="search"
        name="search"
        aria-label="Search jobs"
        placeholder="Name, id, data or reason"
        defaultValue={search}
      />
      <input
        type="search"
        name="where"
        aria-label="Where"
        placeholder={'Where: customer = "c-7"'}
        defaultValue={where}
      />
      <button type="submit">Search</button>
      {jobName !== undefined && narrowed('Name', 'jobName', jobName)}
      {key !== undefined && narrowed('Key', 'key', key)}
      {reasonGroup !== undefined && narrowed('Reason', 'reason', reasonGroup)}
    </form>
  )
}
