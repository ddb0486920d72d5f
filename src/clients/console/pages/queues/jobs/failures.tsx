import { printable, printableLines } from 'dmq-wire/base/printable'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import type { VNode } from 'preact'
import { Time } from '../../../parts/basics.tsx'

/** A stack is stored in part, and may end within a long reason. */
const COMPARED_CHARACTERS = 100

type Failure = { readonly text: string; readonly at?: number; readonly worker?: string | null }

/** The failed attempts of a job with their stacks, the newest first. */
export function Failures({ job }: { readonly job: FoundJob }): VNode | null {
  const failures = failuresOf(job)
  if (failures.length === 0) return null
  return (
    <>
      <h2>Failures</h2>
      {failures.map(({ text, at, worker }, i) => (
        <div key={failures.length - i}>
          {at !== undefined && (
            <p class="faint">
              <Time at={at} /> {worker && `on ${printable(worker)}`}
            </p>
          )}
          <pre>{printableLines(text)}</pre>
        </div>
      ))}
    </>
  )
}

function failuresOf({ status }: FoundJob): Failure[] {
  // BullMQ keeps its stacks apart. Their number differs, as after a stall or a move from Redis.
  const stacks = stacksIn(status.fields.stacktrace)
  const failures = status.failures.toReversed().map(({ at, worker, reason }) => {
    const hasStack = stacks.at(-1)?.includes(reason.slice(0, COMPARED_CHARACTERS)) === true
    return { at, worker, text: hasStack ? stacks.pop()! : inLines(reason) }
  })
  return [...failures, ...stacks.toReversed().map(text => ({ text }))]
}

/** `dmq-queue` puts the frames behind the message, in one line. */
function inLines(reason: string): string {
  return reason.replaceAll('; at ', '\n    at ')
}

/** Any client may have written the field. */
function stacksIn(json = '[]'): string[] {
  try {
    const stacks: unknown = JSON.parse(json)
    return Array.isArray(stacks) ? stacks.filter(stack => typeof stack === 'string') : []
  } catch {
    return []
  }
}
