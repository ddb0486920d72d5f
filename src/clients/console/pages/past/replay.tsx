import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Overview, Step } from '../../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { useOverview } from '../../api/feed.ts'
import { useRead } from '../../api/use-read.ts'
import { Copy, Facts, Mark, Problem, Time, Title } from '../../parts/basics.tsx'
import { Table } from '../../parts/table.tsx'
import { adjust, hrefWith, useQuery } from '../../state/route.ts'
import { count, UNKNOWN } from '../../text/numbers.ts'

const STEP_MS = 900

/** What happened in milliseconds, at the speed of a reader. The last step is the present. */
export function ReplayPage(): VNode | null {
  const query = useQuery()
  const overview = useOverview()
  const { data, error } = useRead(
    requestOf(routes.showSteps, { query: { since: Date.parse(query.since ?? '') || 0 } }),
  )
  const steps = data?.steps ?? []
  const at = Math.min(Math.max(0, Math.trunc(Number(query.step)) || 0), steps.length)
  const [isPlaying, setPlaying] = useState(false)
  useEffect(() => {
    if (!isPlaying) return
    if (at === steps.length) return setPlaying(false)
    const timer = setTimeout(() => adjust({ step: at + 1 }), STEP_MS)
    return () => clearTimeout(timer)
  }, [isPlaying, at])
  if (overview === null) return null

  const present = `${data?.complete === false ? 'many changes later, ' : ''}now, at version ${overview.version}: ${overview.verdict}`
  const rows = [...steps, { time: null, text: present }].map((step, i) => ({ ...step, i }))
  const play = (): void => {
    if (at === steps.length) adjust({ step: null })
    setPlaying(!isPlaying)
  }
  return (
    <>
      <Title name="Replay" above={<a href="#/timeline">Time line</a>}>
        <button type="button" disabled={at === 0} onClick={() => adjust({ step: at - 1 })}>
          Back
        </button>
        <button type="button" class="first" onClick={play}>
          {isPlaying ? 'Pause' : 'Play'}
        </button>
        <button type="button" disabled={at === steps.length} onClick={() => adjust({ step: at + 1 })}>
          Next
        </button>
        <Copy text={location.href} label="Copy link" />
      </Title>
      <Problem error={error} />
      {data !== null && (
        <>
          <p class="step" aria-live="polite">
            <span class="faint">
              {at + 1} of {rows.length}
            </span>{' '}
            {printable(rows[at]!.text)}
          </p>
          <Scene steps={steps} at={at} overview={overview} />
          <Table
            label="Steps"
            rows={rows}
            keyOf={({ i }) => i}
            columns={[
              {
                title: 'After',
                is: 'number',
                cell: ({ time }) => (time === null ? '' : `${count(time - steps[0]!.time)} ms`),
              },
              { title: 'Time', is: 'wide', cell: ({ time }) => time !== null && <Time at={time} ms /> },
              {
                title: 'Step',
                is: 'wrap most',
                cell: ({ i, text }) => (
                  <a data-row href={hrefWith({ step: i })} aria-current={i === at ? 'step' : undefined}>
                    {printable(text)}
                  </a>
                ),
              },
            ]}
          />
          <p class="faint">
            Elections are as node {overview.nodeId} saw them. Each time is by the clock of the node that tells
            it.
          </p>
        </>
      )}
    </>
  )
}

/** Who leads at a step, and which version each broker has. */
function Scene({
  steps,
  at,
  overview,
}: {
  readonly steps: readonly Step[]
  readonly at: number
  readonly overview: Overview
}): VNode {
  const done = steps.slice(0, at + 1)
  const version = at === steps.length ? overview.version : done.at(-1)!.version
  const told = done.findLast(step => step.controllerId !== undefined)
  const controllerId =
    at === steps.length
      ? overview.quorum.controllerId
      : told
        ? told.controllerId
        : overview.elections.findLast(one => one.version < version)?.leader
  const changesOf = (some: readonly Step[], brokerId: number) =>
    some.flatMap(({ statuses = [] }) => statuses.filter(one => one.brokerId === brokerId))
  const brokers = overview.brokers.flatMap(({ brokerId, status }) => {
    const then =
      changesOf(done, brokerId).at(-1)?.after ?? changesOf(steps.slice(at + 1), brokerId)[0]?.before ?? status
    if ((at === steps.length ? status : then) === 'OFFLINE')
      return [
        [
          `Broker ${brokerId}`,
          <Mark key="" look="BROKEN">
            offline
          </Mark>,
        ],
      ]
    const first = steps.find(step => step.brokerId === brokerId)
    if (first === undefined) return []
    const has = done.findLast(step => step.brokerId === brokerId)?.version
    const isBehind = steps.slice(at + 1).some(step => step.brokerId === brokerId && step.version <= version)
    return [
      [
        `Broker ${brokerId}`,
        isBehind ? (
          <Mark key="" look="MOVING">
            lacks {version}
          </Mark>
        ) : has === undefined ? (
          'up to date'
        ) : (
          `has ${has}`
        ),
      ],
    ]
  })
  const controller =
    controllerId === null ? (
      <Mark look="BROKEN">none</Mark>
    ) : controllerId === undefined ? (
      UNKNOWN
    ) : (
      `node ${controllerId}`
    )
  return <Facts of={{ Controller: controller, Version: version, ...Object.fromEntries(brokers) }} />
}
