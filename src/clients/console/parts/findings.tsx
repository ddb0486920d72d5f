import { printable } from 'dmq-wire/base/printable'
import type { RestRequest } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import type { FindingView } from '../../../shared/protocol/rest/history-schemas.ts'
import type * as routes from '../../../shared/protocol/rest/routes.ts'
import { useRead } from '../api/use-read.ts'
import { InlineCommand, type Parent, Time } from './basics.tsx'

/** Advice names commands, since it is the same everywhere. These do the same here. */
const BUTTONS: Readonly<Record<string, string>> = {
  QUEUE_PAUSED: 'the button Resume',
  QUEUE_LIMITED: 'the button Resume',
  JOBS_DEAD: 'the state dead on the tab Jobs shows why, and has Retry and Remove',
  JOB_RUNS_LONG: 'the state running on the tab Jobs shows its worker, and how long it has run',
  KEYS_FAIL: 'Most failures, on the tab Keys',
  KEYS_FULL: 'Full, on the tab Keys',
  RUNS_SKIPPED: 'the tab Repeating shows the unfinished run',
  REPEATS_PAUSED: 'Resume, on the tab Repeating',
  JOB_REFUSED: 'Remove, in the state scheduled on the tab Jobs',
}

/** What is so, since when, why, and what to do. `children` come before the fact. */
export function Finding({ finding, children }: Parent & { readonly finding: FindingView }): VNode {
  const advised = withRemedy(finding)
  return (
    <>
      <p class="fact">
        {children} <Fact {...finding} />
      </p>
      <Causes of={finding} />
      {advised !== undefined && (
        <p class="remedy">
          <b>To do</b> <Remedy {...advised} />
          {finding.code in BUTTONS && `. Or on the page of the queue: ${BUTTONS[finding.code]}`}
        </p>
      )}
    </>
  )
}

function withRemedy(finding: FindingView): FindingView | undefined {
  return finding.remedy === undefined ? finding.because.map(withRemedy).find(Boolean) : finding
}

function Remedy({ remedy = '', commands = [] }: FindingView): VNode {
  let rest = remedy
  const parts = commands.map(line => {
    const at = rest.indexOf(line)
    if (at < 0) return null
    const before = rest.slice(0, at)
    rest = rest.slice(at + line.length)
    return [printable(before), <InlineCommand key={line} line={line} />]
  })
  return (
    <>
      {parts}
      {printable(rest)}
    </>
  )
}

function Fact({ what, since, told }: FindingView & { readonly told?: number | undefined }): VNode {
  return (
    <>
      {printable(what)}
      {since !== undefined && Math.abs(since - (told ?? 0)) >= 1_000 && (
        <span class="faint">
          {' '}
          since <Time at={since} />
        </span>
      )}
    </>
  )
}

/** A time that is the same as that of the effect is told once. */
function Causes({ of: { because, since } }: { readonly of: FindingView }): VNode | null {
  if (because.length === 0) return null
  return (
    <ul class="causes">
      {because.map(cause => (
        <li key={cause.what}>
          <span class="faint">because</span> <Fact {...cause} told={since} />
          <Causes of={since === undefined ? cause : { since, ...cause }} />
        </li>
      ))}
    </ul>
  )
}

/** Any busy queue has these. Open, they would push its jobs off the screen, and move them at each change. */
const DETAILS: ReadonlySet<string> = new Set(['OLDEST_JOB', 'KEY_BACKLOG'])

type ExplainRoute = typeof routes.explainBroker | typeof routes.explainPartition | typeof routes.explainGroup

/** Shows what `explain` says of something, unless it is healthy. `except`: the code of a finding that the page tells better itself. */
export function Explanation({
  request,
  except,
}: {
  readonly request: RestRequest<ExplainRoute>
  readonly except?: string
}): VNode {
  const findings =
    useRead(request).data?.findings.filter(({ code }) => code !== 'HEALTHY' && code !== except) ?? []
  const details = findings.filter(({ code }) => DETAILS.has(code))
  return (
    <>
      <Findings of={findings.filter(({ code }) => !DETAILS.has(code)).slice(0, 5)} />
      {details.length > 0 && (
        <details>
          <summary>What has waited longest</summary>
          <Findings of={details} />
        </details>
      )}
    </>
  )
}

function Findings({ of: findings }: { readonly of: readonly FindingView[] }): VNode | null {
  if (findings.length === 0) return null
  return (
    <ul class="findings">
      {findings.map(finding => (
        <li key={finding.what}>
          <Finding finding={finding} />
        </li>
      ))}
    </ul>
  )
}
