import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { printable } from '../../../../shared/base/printable.ts'
import { countAllReasons, redriveAll } from '../../../../shared/protocol/rest/queue-counts.ts'
import type { DeadFilter, QueueView, Redriven } from '../../../../shared/protocol/rest/queue-schemas.ts'
import { withoutStack } from '../../../../shared/protocol/rest/reason-groups.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, read, typedRequest, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Problem, Time } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener, useWork } from '../../parts/dialog.tsx'
import { Choice } from '../../parts/fields.tsx'
import { PAGE_ROWS, Table } from '../../parts/table.tsx'
import { adjust, hrefWith, useQuery } from '../../state/route.ts'
import { dmq } from '../../text/commands.ts'
import { count, some } from '../../text/numbers.ts'
import { JobLink, lineOf } from './jobs.tsx'

const REASONS_SHOWN = 5

type OfQueue = { readonly queue: QueueView }

function useFilter(): DeadFilter {
  const { search, reason } = useQuery()
  return { ...(search && { search }), ...(reason && { reason }) }
}

export function DeadJobs({ queue, mayChange }: OfQueue & { readonly mayChange: boolean }): VNode {
  const { name, letterTopic, dead } = queue
  const { before } = useQuery()
  const filter = useFilter()
  const isFiltered = Object.keys(filter).length > 0
  const { params, query } = ofGroup(name)
  // A search reads the dead-letter queue, so it is repeated only when that has changed.
  const request = typedRequest(routes.listLetters, {
    params,
    query: { ...query, ...filter, newestFirst: true, before, limit: PAGE_ROWS },
  })
  const { data, error } = useRead(request, 'never', dead ?? -1)
  return (
    <>
      <div class="tools">
        <input
          type="search"
          aria-label="Search dead jobs"
          placeholder="Id, key, value or reason"
          value={filter.search ?? ''}
          onInput={event => adjust({ search: event.currentTarget.value, before: null })}
        />
        {filter.reason !== undefined && <a href={hrefWith({ reason: null, before: null })}>All reasons</a>}
        {mayChange && isFiltered && (
          <Opener label="Redrive these">
            {close => <Redrive queue={queue} filter={filter} close={close} />}
          </Opener>
        )}
        {mayChange && (dead ?? 0) > 0 && (
          <Opener label={isFiltered ? 'Purge these' : 'Purge'}>
            {close => <Purge queue={queue} filter={filter} close={close} />}
          </Opener>
        )}
      </div>
      <Problem error={error} />
      {error === null && (dead ?? 0) > 0 && <Reasons queue={queue} filter={filter} />}
      {data?.letters.length === 0 && (
        <Empty>
          <p>
            {letterTopic === null
              ? 'This queue has no dead-letter queue: a job is dropped after its last attempt.'
              : emptyText(isFiltered, data.hasMore)}
          </p>
        </Empty>
      )}
      {data !== null && data.letters.length > 0 && (
        <Table
          label="Dead jobs"
          rows={data.letters}
          keyOf={({ partition, offset }) => `${partition} ${offset}`}
          columns={[
            { title: 'Job', cell: letter => <JobLink job={letter.job} letter={letter} /> },
            { title: 'Died', is: 'number wide', cell: ({ diedAt }) => <Time at={diedAt} ago /> },
            { title: 'Attempts', is: 'number wide', cell: ({ deliveryCount }) => count(deliveryCount) },
            { title: 'Reason', is: 'wrap', cell: ({ reason }) => printable(withoutStack(reason)) },
            { title: 'Key', is: 'key wide', cell: ({ record }) => lineOf(record.key) },
            {
              title: 'Value',
              is: 'long',
              cell: ({ record, omitted }) =>
                omitted === null ? lineOf(record.value) : <span class="faint">{printable(omitted)}</span>,
            },
            { title: 'Id', is: 'key wide', cell: ({ id }) => printable(id ?? '') },
          ]}
        />
      )}
      <div class="tools">
        {before !== undefined && <a href={hrefWith({ before: null })}>Newest</a>}
        {data?.next != null && <a href={hrefWith({ before: data.next })}>Older</a>}
      </div>
    </>
  )
}

function emptyText(isFiltered: boolean, hasMore: boolean): string {
  if (hasMore) return 'None of the dead jobs that were searched matches. There are older ones.'
  return isFiltered ? 'No dead job matches.' : 'No job is dead.'
}

function Reasons({ queue: { name, dead }, filter }: OfQueue & { readonly filter: DeadFilter }): VNode | null {
  const { params, query } = ofGroup(name)
  // While jobs die by the hundred, each count would read them all again.
  const round = Math.round(10 * Math.log2(dead! + 1))
  const { data } = useRead(
    typedRequest(routes.countReasons, { params, query: { ...query, ...filter } }),
    'never',
    round,
  )
  if (data === null || data.count === 0) return null
  const others = data.reasons.length - REASONS_SHOWN
  return (
    <>
      <Table
        label="Reasons"
        rows={data.reasons.slice(0, REASONS_SHOWN)}
        keyOf={({ reason }) => reason}
        columns={[
          { title: 'Jobs', is: 'number', cell: one => count(one.count) },
          {
            title: 'Reason',
            is: 'wrap',
            cell: ({ reason }) => (
              <a href={hrefWith({ reason, before: null })}>{printable(reason) || 'none'}</a>
            ),
          },
          { title: 'Last died', is: 'number wide', cell: ({ lastDiedAt }) => <Time at={lastDiedAt} ago /> },
        ]}
      />
      {(others > 0 || data.next !== null) && (
        <p class="faint">
          These are the most frequent reasons of the newest {some(data.count, 'dead job')}.{' '}
          <code>{printable(dmq('queue jobs', [name], { '--by-reason': true }))}</code> counts all.
        </p>
      )}
    </>
  )
}

type ActionProps = OfQueue & Closable & { readonly filter?: DeadFilter }

/** Returns the number of the dead jobs that an action would take, as it was when its dialog opened. */
function useCount({ queue: { name, dead }, filter = {} }: ActionProps): {
  readonly text: string
  readonly isKnown: boolean
} {
  const isFiltered = Object.keys(filter).length > 0
  const [found, setFound] = useState(isFiltered ? null : dead)
  const work = useWork()
  useEffect(() => {
    const { params, query } = ofGroup(name)
    if (isFiltered)
      work.start(async () =>
        setFound(
          (
            await countAllReasons(before =>
              read(routes.countReasons, { params, query: { ...query, ...filter, before } }),
            )
          ).count,
        ),
      )
  }, [])
  return { text: `The dead jobs${isFiltered ? ' that match' : ''} (${count(found)})`, isKnown: !work.isBusy }
}

function flagsOf({ search, reason }: DeadFilter = {}): Record<string, string | undefined> {
  return { '--search': search, '--reason': reason }
}

export function Redrive(props: ActionProps): VNode {
  const {
    queue: { name },
    filter,
    close,
  } = props
  const { text, isKnown } = useCount(props)
  const [append, setAppend] = useState(false)
  const [sums, setSums] = useState<Redriven | null>(null)
  const run = () =>
    redriveAll(
      next =>
        write(routes.redriveQueue, { ...ofGroup(name), body: { append, filter, next: next ?? undefined } }),
      setSums,
    )
  return (
    <Dialog title={`Redrive ${name}`} close={close}>
      <ActionForm
        verb="Redrive"
        command={dmq('queue redrive', [name], { ...flagsOf(filter), '--append': append })}
        run={run}
        isReady={isKnown}
      >
        <p>{text} become available again, each with all its attempts.</p>
        <Choice
          label="If retention has deleted the original of a job"
          value={append ? 'append' : 'keep'}
          set={chosen => setAppend(chosen === 'append')}
          choices={{ keep: 'It stays dead', append: 'Send its dead letter as a new job' }}
        />
        <p role="status">{sums && outcomeOf(sums)}</p>
      </ActionForm>
    </Dialog>
  )
}

function Purge(props: ActionProps): VNode {
  const {
    queue: { name },
    filter = {},
    close,
  } = props
  const { text, isKnown } = useCount(props)
  const [stalled, setStalled] = useState<string | null>(null)
  const run = async (): Promise<void> => {
    if (Object.keys(filter).length === 0)
      return write(routes.purgeQueue, { ...ofGroup(name), body: { dead: true } }).then(close)
    const sums = await redriveAll(next =>
      write(routes.redriveQueue, { ...ofGroup(name), body: { filter, drop: true, next: next ?? undefined } }),
    )
    if (sums.stalled === null) close()
    else setStalled(`${some(sums.dropped ?? 0, 'job')} dropped. It has ended early: ${sums.stalled}.`)
  }
  return (
    <Dialog title={`Purge dead jobs of ${name}`} close={close}>
      <ActionForm
        verb="Purge"
        command={dmq('queue purge', [name], { '--dead': true, ...flagsOf(filter), '--yes': true })}
        run={run}
        isReady={isKnown}
        confirm={name}
      >
        <p>{text} are dropped, and cannot be redriven any more.</p>
        <p role="status">{printable(stalled ?? '')}</p>
      </ActionForm>
    </Dialog>
  )
}

function outcomeOf({ reopened, appended, deleted, unusable, idTaken = 0, stalled, next }: Redriven): string {
  return [
    `${some(reopened + appended, 'job')} redriven${next === null ? '' : ' so far'}.`,
    deleted > 0 && `Still dead, since their records are deleted: ${count(deleted)}.`,
    idTaken > 0 && `Still dead, since unique jobs with the same ids are unfinished: ${count(idTaken)}.`,
    unusable > 0 &&
      `Still dead, since their dead letters have no copy that the topic accepts: ${count(unusable)}.`,
    stalled !== null && `It has ended early: ${printable(stalled)}.`,
  ]
    .filter(Boolean)
    .join(' ')
}
