import type { KeyView } from 'dmq-wire/rest/key-schemas'
import type { FoundJob, JobPage } from 'dmq-wire/rest/one-job-schemas'
import type { PhaseCounts, QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { hiddenJobsText } from '../../../../../shared/protocol/rest/texts/hidden-jobs.ts'
import { queueRequest } from '../../../api/client.ts'
import { useRead } from '../../../api/use-read.ts'
import { AsOf, Empty, Problem, sentence } from '../../../parts/basics.tsx'
import { PAGE_ROWS } from '../../../parts/table.tsx'
import { hrefWith, useQuery } from '../../../state/route.ts'
import { count } from '../../../text/numbers.ts'
import { ACTIONS, type Action, canTake, canTakeAll, type Rights } from './actions.ts'
import type { Bulk } from './all-matches.ts'
import { ChangeAll } from './change-all.tsx'
import { ChangeChosen } from './change-chosen.tsx'
import { type Matches, Search, States, sumOf, useMatches } from './filter.tsx'
import { keyOf } from './job-address.ts'
import { JobTable } from './job-table.tsx'
import { Reasons } from './reasons.tsx'

type Props = { readonly queue: QueueView; readonly rights: Rights }
type Asked = { readonly bulk: Bulk } | { readonly action: Action; readonly jobs: readonly FoundJob[] }

/** The tab Jobs. It holds the dialogs, since a change takes away the row or the button that has opened one. */
export function Jobs({ queue, rights, ofKey }: Props & { readonly ofKey?: KeyView }): VNode {
  const matches = useMatches()
  const counts =
    matches.filter?.key === undefined
      ? queue.phases
      : ofKey
        ? { completed: null, dead: null, ...ofKey }
        : null
  const { after } = useQuery()
  const [asked, ask] = useState<Asked | null>(null)
  const [round, setRound] = useState(0)
  const [outcome, setOutcome] = useState({ text: '', of: '' })
  const view = JSON.stringify([matches, after, round])
  const close = (): void => {
    ask(null)
    // A change that has failed halfway has changed some jobs.
    if (asked !== null && 'bulk' in asked) setRound(round + 1)
  }
  const onDone = (text: string): void => {
    ask(null)
    setRound(round + 1)
    setOutcome({ text, of: JSON.stringify([matches, after, round + 1]) })
  }
  return (
    <>
      <States counts={counts} matches={matches} />
      <Search filter={matches.filter} again={() => setRound(round + 1)} />
      <p role="status" class="notice">
        {outcome.of === view && outcome.text}
      </p>
      <Found
        key={view}
        queue={queue}
        rights={rights}
        matches={matches}
        counts={counts ?? queue.phases}
        after={after}
        ask={ask}
        again={() => setRound(round + 1)}
      />
      {asked !== null &&
        ('bulk' in asked ? (
          <ChangeAll queue={queue} bulk={asked.bulk} close={close} onDone={onDone} />
        ) : (
          <ChangeChosen queue={queue.name} {...asked} close={close} onDone={onDone} />
        ))}
    </>
  )
}

type FoundProps = Props & {
  readonly matches: Matches
  /** Of the key that is shown, or else of the queue. */
  readonly counts: PhaseCounts
  readonly after: string | undefined
  readonly ask: (asked: Asked) => void
}

function Found({
  queue,
  rights,
  matches,
  counts,
  after,
  ask,
  again,
}: FoundProps & { readonly again: () => void }): VNode {
  const { state, phases, filter } = matches
  const request = queueRequest(routes.searchJobs, queue.name, { state, ...filter, after, limit: PAGE_ROWS })
  // A search is too dear to be repeated unasked.
  const { data, error, at } = useRead(request, filter === undefined ? 'pulse' : 'never')
  // The list stands still while jobs are selected, or rows would move away under the pointer.
  const [selection, setSelection] = useState<{ keys: ReadonlySet<string>; of: JobPage; at: number } | null>(
    null,
  )
  const page = selection?.of ?? data
  const failing = (['dead', 'retrying'] as const).find(one => phases.join() === one && queue.phases[one])
  if (page === null) return error === null ? <p class="faint">Searching…</p> : <Problem error={error} />

  const selected = selection?.keys ?? new Set<string>()
  const chosen = page.jobs.filter(job => selected.has(keyOf(job)))
  return (
    <>
      <Problem error={error} />
      {!page.isComplete && <p class="notice">The queue is being migrated, so some jobs are missing here.</p>}
      {page.hiddenStates && <p class="notice">{sentence(hiddenJobsText(queue.name))}</p>}
      {failing && (
        <Reasons
          queue={queue.name}
          state={failing}
          revision={`${queue.phases[failing]} ${queue.failed}`}
          filter={filter}
        />
      )}
      {page.jobs.length === 0 ? (
        !page.hiddenStates && (
          <Empty>
            <p>{emptyText(matches, page.next !== null, after !== undefined)}</p>
          </Empty>
        )
      ) : (
        <>
          {rights.onQueue && (
            <div class="tools job-actions">
              {chosen.length > 0 ? (
                <OfSelection jobs={chosen} rights={rights} ask={ask} />
              ) : (
                <OfAll queue={queue} rights={rights} matches={matches} counts={counts} ask={ask} />
              )}
            </div>
          )}
          <JobTable
            jobs={page.jobs}
            rights={rights}
            selected={selected}
            select={keys =>
              setSelection(keys.size === 0 ? null : { keys, of: page, at: selection?.at ?? at })
            }
            ask={(action, jobs) => ask({ action, jobs })}
          />
        </>
      )}
      {(filter !== undefined || selection !== null) && <AsOf at={selection?.at ?? at} again={again} />}
      <p class="pager">
        {after !== undefined && <a href={hrefWith({ after: null })}>First page</a>}
        {page.next !== null && (
          <a href={hrefWith({ after: page.next })}>
            {page.jobs.length < PAGE_ROWS && filter !== undefined ? 'Search on' : 'Next page'}
          </a>
        )}
      </p>
    </>
  )
}

function OfSelection({
  jobs: all,
  rights,
  ask,
}: Pick<FoundProps, 'rights' | 'ask'> & { readonly jobs: readonly FoundJob[] }): VNode {
  return (
    <>
      {ACTIONS.map(action => {
        const jobs = all.filter(job => canTake(action, job, rights))
        return (
          jobs.length > 0 && (
            <button key={action.verb} type="button" onClick={() => ask({ action, jobs })}>
              {action.label(`${count(jobs.length)} selected`)}
            </button>
          )
        )
      })}
    </>
  )
}

function OfAll({
  queue,
  rights,
  matches: { state, phases: shown, filter },
  counts,
  ask,
}: Omit<FoundProps, 'after'>): VNode {
  // One click and a name must not empty a whole queue.
  if (filter === undefined && (state === 'all' || state === 'unfinished'))
    return <span class="faint">To change many jobs, select them, choose a state, or search.</span>
  return (
    <>
      {ACTIONS.map(action => {
        const phases = action.phases.filter(phase => shown.includes(phase) && canTakeAll(phase, rights))
        return (
          sumOf(counts, phases) !== 0 && (
            <button
              key={action.verb}
              type="button"
              onClick={() => ask({ bulk: { queue: queue.name, action, phases, filter } })}
            >
              {action.label(filter === undefined ? 'all' : 'all matches')}
            </button>
          )
        )
      })}
    </>
  )
}

function emptyText({ state, filter }: Matches, hasMore: boolean, isLaterPage: boolean): string {
  if (hasMore) return 'None of the jobs that were searched so far matches.'
  if (isLaterPage) return 'There are no more jobs.'
  if (filter !== undefined) return 'No job matches.'
  return state === 'all' ? 'The queue has no jobs.' : `No job is ${state}.`
}
