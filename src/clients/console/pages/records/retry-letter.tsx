import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { RecordLine } from 'dmq-wire/rest/record-schemas'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { DEAD_LETTER_HEADERS } from '../../../../shared/protocol/kafka/dead-letter.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { usePermissions } from '../../api/use-read.ts'
import { ActionForm, Dialog, Opener } from '../../parts/dialog.tsx'
import { onceApplied } from '../queues/jobs/await-flow.ts'

type Letter = { readonly queue: string; readonly runId: string }

/** Null: the record is no dead letter of a queue. That of a share group has the partition of its record. */
export function parseDeadLetter({ headers }: RecordLine): Letter | null {
  const [queue, partition, runId] = [
    DEAD_LETTER_HEADERS.group,
    DEAD_LETTER_HEADERS.partition,
    SCHEDULE_HEADERS.runId,
  ].map(name => headers.findLast(header => header.name === name)?.value)
  return typeof queue === 'string' && typeof runId === 'string' && partition === `${NO_PARTITION}`
    ? { queue, runId }
    : null
}

/** To send a dead letter again would only add another one. */
export function RetryLetter({ letter: { queue, ...body } }: { readonly letter: Letter }): VNode | null {
  const [outcome, setOutcome] = useState('')
  const mayRetry = usePermissions({ group: queue })?.group.includes('READ') === true
  const run = async (): Promise<void> => {
    const { job, isChanged } = await onceApplied(
      queue,
      await write(routes.retryJob, { ...ofGroup(queue), body }),
    )
    setOutcome(
      isChanged ? 'The job is available again.' : `The job is ${job.phase}, so there is nothing to retry.`,
    )
  }
  if (!mayRetry) return null
  return (
    <Opener label="Retry">
      {close => (
        <Dialog title={`Retry job ${printable(body.runId)}`} close={close}>
          <ActionForm
            verb="Retry"
            command={commandLine('job retry', [queue], { '--run': body.runId })}
            run={run}
            isReady={outcome === ''}
          >
            <p>
              This is a dead letter. Its job in the queue {printable(queue)} becomes available again, with all
              its attempts.
            </p>
            <p role="status">{outcome}</p>
          </ActionForm>
        </Dialog>
      )}
    </Opener>
  )
}
