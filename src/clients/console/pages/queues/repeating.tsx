import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { OUTCOMES_MAX } from 'dmq-wire/rest/job-limits'
import type { Outcomes } from 'dmq-wire/rest/one-job-schemas'
import { timingText } from 'dmq-wire/rest/queue-counts'
import type { RepeatView } from 'dmq-wire/rest/schedule-schemas'
import type { VNode } from 'preact'
import { positionText } from '../../../../shared/base/position-text.ts'
import { outcomesQueryOf } from '../../../../shared/protocol/rest/client/repeat-calls.ts'
import { withoutStack } from '../../../../shared/protocol/rest/reason-groups.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { queueRequest, typedRequest, write } from '../../api/client.ts'
import { usePermissions, useRead } from '../../api/use-read.ts'
import { Command, Empty, Problem, Time } from '../../parts/basics.tsx'
import { ActionForm, Dialog, Opener } from '../../parts/dialog.tsx'
import { Table } from '../../parts/table.tsx'
import { adjust, hrefWith, useQuery } from '../../state/route.ts'
import { lineOf } from '../../text/content.ts'
import { count } from '../../text/numbers.ts'

const ACTIONS = [
  {
    verb: 'Run now',
    command: 'run',
    route: routes.relayedRunRepeat,
    text: 'It runs now, even if its last run is unfinished. Its usual times go on.',
  },
  {
    verb: 'Pause',
    command: 'pause',
    route: routes.relayedPauseRepeat,
    text: 'Its runs are left out until you resume it, also if an application defines it again.',
  },
  {
    verb: 'Resume',
    command: 'resume',
    route: routes.relayedResumeRepeat,
    text: 'It runs again from its next time on.',
  },
  {
    verb: 'Delete',
    command: 'delete',
    route: routes.relayedStopRepeat,
    text: 'It repeats no more, unless an application defines it again at its next start.',
  },
] as const

/** One request tells the outcomes of their five last runs. */
const REPEATS_SHOWN = Math.floor(OUTCOMES_MAX / 5)

type Run = NonNullable<RepeatView['lastRun']>
type Outcome = Outcomes['jobs'][number]

function runsOf({ lastRuns, lastRun }: RepeatView): Run[] {
  return lastRuns ?? (lastRun === null ? [] : [lastRun])
}

/** Returns how the last runs have ended, by their positions. It is empty for a user who may not know. */
function useOutcomes(queue: string, repeats: readonly RepeatView[]): ReadonlyMap<string, Outcome> {
  const runs = repeats.flatMap(runsOf)
  const { data } = useRead(
    runs.length === 0 ? null : queueRequest(routes.showOutcomes, queue, outcomesQueryOf(runs)),
  )
  return new Map(data?.jobs.map(job => [positionText(job), job]))
}

function Times({ all }: { readonly all: readonly number[] }): VNode {
  return (
    <>
      {all.map(time => (
        <div key={time}>
          <Time at={time} />
        </div>
      ))}
    </>
  )
}

function LastRuns({
  runs,
  outcomes,
}: {
  readonly runs: readonly Run[]
  readonly outcomes: ReadonlyMap<string, Outcome>
}): VNode {
  return (
    <>
      {runs.map(run => {
        const { outcome = '', reason = null, runId } = outcomes.get(positionText(run)) ?? {}
        return (
          <div key={positionText(run)}>
            {runId === undefined && run.partition < 0 ? (
              <Time at={run.dueAt} ago />
            ) : (
              <a
                href={hrefWith(runId === undefined ? { job: positionText(run) } : { job: runId, by: 'run' })}
              >
                <Time at={run.dueAt} ago />
              </a>
            )}{' '}
            {outcome === 'dead' ? <b>dead</b> : outcome}
            {reason !== null && <span class="faint">: {printable(withoutStack(reason).slice(0, 100))}</span>}
          </div>
        )
      })}
    </>
  )
}

/** `topic`: the schedule of the queue. */
export function Repeating({ queue, topic }: { readonly queue: string; readonly topic: string }): VNode {
  const { named = '', after } = useQuery()
  const { data, error } = useRead(
    typedRequest(routes.relayedListRepeats, {
      params: { topic },
      query: {
        search: named.trim(),
        after,
        limit: REPEATS_SHOWN,
      },
    }),
  )
  const rights = usePermissions({ topic })
  const mayWrite = rights?.topic.includes('WRITE') === true
  const mayChange = mayWrite || rights?.cluster.includes('ALTER') === true
  const repeats = data?.repeats ?? []
  const outcomes = useOutcomes(queue, repeats)
  const actionsOf = ({ name, isPaused, isBullmq }: RepeatView): VNode[] =>
    ACTIONS.filter(({ verb }) => {
      // The workers of BullMQ add each next run themselves, so the node can only end the series.
      if (isBullmq && verb !== 'Delete') return false
      return verb === 'Pause' || verb === 'Resume' ? verb === (isPaused ? 'Resume' : 'Pause') : mayWrite
    }).map(({ verb, command, route, text }) => (
      <Opener key={verb} label={verb} name={name}>
        {close => (
          <Dialog title={`${verb}: ${name}`} close={close}>
            <ActionForm
              verb={verb}
              command={commandLine(`cron ${command}`, [queue, name])}
              run={() =>
                write(route, {
                  params: { topic },
                  body: { name, ...(isBullmq && { isBullmq }) },
                }).then(close)
              }
            >
              <p>{text}</p>
            </ActionForm>
          </Dialog>
        )}
      </Opener>
    ))
  return (
    <>
      <div class="tools">
        <input
          type="search"
          aria-label="Find by name"
          placeholder="Find by name"
          value={named}
          onInput={event => adjust({ named: event.currentTarget.value, after: null })}
        />
      </div>
      <Problem error={error} />
      {data !== null && repeats.length === 0 && data.next === null && (
        <Empty>
          <p>{named === '' ? 'No job repeats.' : 'No repeating job has this in its name.'}</p>
          {named === '' && (
            <Command line={commandLine('cron set', [queue, 'daily'], { '--cron': '30 2 * * *' })} />
          )}
        </Empty>
      )}
      {repeats.length > 0 && (
        <Table
          label="Repeating jobs"
          rows={repeats.toSorted((a, b) => (a.name < b.name ? -1 : 1))}
          keyOf={({ name }) => name}
          columns={[
            { title: 'Name', is: 'key', cell: ({ name }) => printable(name) },
            { title: 'When', is: 'key', cell: one => printable(timingText(one)) },
            {
              title: 'Next runs',
              is: 'runs',
              cell: ({ nextRuns, isPaused }) => (isPaused ? 'paused' : <Times all={nextRuns} />),
            },
            {
              title: 'Last runs',
              is: 'runs',
              cell: one => <LastRuns runs={runsOf(one)} outcomes={outcomes} />,
            },
            { title: 'Skipped', is: 'number wide', cell: ({ skipped }) => count(skipped) },
            { title: 'Value', is: 'long wide', cell: ({ job }) => lineOf(job?.value) },
            ...(mayChange
              ? [{ title: 'Actions', cell: (one: RepeatView) => <div class="tools">{actionsOf(one)}</div> }]
              : []),
          ]}
        />
      )}
      <div class="tools">
        {after !== undefined && <a href={hrefWith({ after: null })}>First page</a>}
        {data?.next != null && <a href={hrefWith({ after: data.next })}>More of {count(data.count)}</a>}
      </div>
    </>
  )
}
