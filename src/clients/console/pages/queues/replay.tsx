import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { TimeField, timeAgo, useFields } from '../../parts/fields.tsx'
import { count, some } from '../../text/numbers.ts'

const HOUR_MS = 3_600_000

/** Counts the events between two times, and replays none that came after the count. */
export function Replay({ queue, close }: Closable & { readonly queue: QueueView }): VNode {
  const [range, bind] = useFields({ from: timeAgo(HOUR_MS), to: timeAgo(-1_000) })
  const parts = ofGroup(queue.name)
  const isComplete = range.from !== '' && range.to !== ''
  const dryRun = { ...parts, body: { ...range, dryRun: true } }
  const { data, error, isCurrent } = useRead(
    isComplete ? requestOf(routes.replayQueue, dryRun) : null,
    'never',
  )
  const shown = isComplete && isCurrent ? data : undefined
  const events = shown?.events
  // A second click after a lost response begins no second replay.
  const requestId = useMemo(() => crypto.getRandomValues(new Uint32Array(4)).join('-'), [range])
  const run = async (): Promise<void> => {
    await write(routes.replayQueue, { ...parts, body: { ...range, ends: shown!.ends, requestId } })
    close()
  }
  return (
    <Dialog title={`Replay events for ${queue.displayName ?? queue.name}`} close={close}>
      <ActionForm
        verb="Replay"
        command={commandLine(
          'queue replay',
          [queue.name],
          filledIn({
            '--from': range.from,
            '--to': range.to,
            '--yes': true,
          }),
        )}
        isReady={Boolean(events)}
        run={run}
      >
        <div class="row">
          <TimeField label="From" {...bind('from')} />
          <TimeField label="Up to" {...bind('to')} />
        </div>
        {isComplete ? <Problem error={error} /> : <p class="problem">A time is not complete.</p>}
        {events !== undefined && (
          <p>
            <b>Up to {some(events, 'event')} will run again</b>, as new jobs of this queue. No other queue or
            group gets them.
          </p>
        )}
        {shown && shown.beforeTo < shown.events && (
          <p>
            Of these, {count(shown.events - shown.beforeTo)} lie at or behind the first event of a later time,
            and run only if their timestamps are in the range.
          </p>
        )}
      </ActionForm>
    </Dialog>
  )
}
