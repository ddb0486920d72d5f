import { commandLine } from 'dmq-wire/base/command-line'
import { printable, printableLines } from 'dmq-wire/base/printable'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import type { VNode } from 'preact'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { queueRequest } from '../../../api/client.ts'
import { useRead } from '../../../api/use-read.ts'
import { Time } from '../../../parts/basics.tsx'
import { Table } from '../../../parts/table.tsx'
import { hrefWith } from '../../../state/route.ts'
import { count, some } from '../../../text/numbers.ts'

const REASONS_SHOWN = 5

type Props = {
  readonly queue: string
  readonly state: 'dead' | 'retrying'
  /** It changes whenever the jobs in that state do. */
  readonly revision: string
  readonly filter: DeadFilter | undefined
}

/** The dead or retrying jobs that match, counted by their reasons. */
export function Reasons({ queue, state, revision, filter }: Props): VNode | null {
  const { data } = useRead(
    queueRequest(routes.countReasons, queue, { ...filter, ...(state === 'retrying' && { state }) }),
    { changeOf: revision },
  )
  if (data === null || data.count === 0) return null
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
            is: 'wrap most lines',
            cell: ({ reason }) =>
              reason === '' ? (
                'none'
              ) : (
                <a href={hrefWith({ reason, after: null })}>{printableLines(reason)}</a>
              ),
          },
          {
            title: state === 'dead' ? 'Last died' : 'Last failed',
            is: 'number wide',
            cell: ({ lastDiedAt }) => lastDiedAt > 0 && <Time at={lastDiedAt} ago />,
          },
        ]}
      />
      {(data.reasons.length > REASONS_SHOWN || data.next !== null) && (
        <p class="faint">
          These are the most frequent reasons of the {state === 'dead' ? 'newest' : 'next'}{' '}
          {some(data.count, `${state} job`)}.{' '}
          <code>
            {printable(
              commandLine('job list', [queue], { '--state': state !== 'dead' && state, '--by-reason': true }),
            )}
          </code>{' '}
          counts all.
        </p>
      )}
    </>
  )
}
