import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { TimeField, timeAgo, useFields } from '../../parts/fields.tsx'
import { count, some } from '../../text/numbers.ts'

const HOUR_MS = 3_600_000

/** Counts the events between two times, and replays so many or asks again. */
export function Replay({ queue, close }: Closable & { readonly queue: QueueView }): VNode {
  const [range, bind] = useFields({ from: timeAgo(HOUR_MS), to: timeAgo(-1_000) })
  const [round, setRound] = useState(0)
  const parts = ofGroup(queue.name)
  const isComplete = range.from !== '' && range.to !== ''
  const dryRun = { ...parts, body: { ...range, dryRun: true } }
  const { data, error, isCurrent } = useRead(
    isComplete ? requestOf(routes.replayQueue, dryRun) : null,
    'never',
    round,
  )
  const shown = isComplete && isCurrent ? data : undefined
  const events = shown?.events
  // A second click after a lost response begins no second replay.
  const requestId = useMemo(() => crypto.getRandomValues(new Uint32Array(4)).join('-'), [range])
  const run = async (): Promise<void> => {
    // On a busy topic the events behind the range grow all the time, so only those within it must be the same.
    if ((await write(routes.replayQueue, dryRun)).beforeTo !== shown?.beforeTo) return setRound(round + 1)
    await write(routes.replayQueue, { ...parts, body: { ...range, requestId } })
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
        {round > 0 && (
          <p class="notice" role="alert">
            The queue has read on since the count was shown. Nothing was done. It is {count(events)} now.
          </p>
        )}
        {events !== undefined && (
          <p>
            <b>Up to {some(events, 'event')} will run again</b>, as new jobs of this queue. No other queue or
            group gets them.
          </p>
        )}
        {shown && shown.beforeTo < shown.events && (
          <p>
            Of these, {count(shown.events - shown.beforeTo)} were written after the range had ended. They run
            only if their timestamps are within it.
          </p>
        )}
      </ActionForm>
    </Dialog>
  )
}
