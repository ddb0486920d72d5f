import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { commandLine } from '../../../../shared/base/command-line.ts'
import { printable } from '../../../../shared/base/printable.ts'
import { LETTER_HEADERS } from '../../../../shared/protocol/kafka/dead-letter.ts'
import type { RecordLine } from '../../../../shared/protocol/rest/record-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { useRights } from '../../api/use-read.ts'
import { ActionForm, Dialog, Opener } from '../../parts/dialog.tsx'

type Letter = {
  readonly queue: string
  readonly partition: number
  readonly offset: number
  readonly before: string
}

/** Null: the record is no dead letter. */
export function letterIn({ headers, ...place }: RecordLine): Letter | null {
  const [queue, partition, offset] = [
    LETTER_HEADERS.group,
    LETTER_HEADERS.partition,
    LETTER_HEADERS.offset,
  ].map(name => headers.findLast(header => header.name === name)?.value)
  if (typeof queue !== 'string' || !/^\d{1,7}:\d{1,15}$/.test(`${partition}:${offset}`)) return null
  return {
    queue,
    partition: Number(partition),
    offset: Number(offset),
    before: `${place.partition}:${place.offset + 1}`,
  }
}

/** To send a dead letter again would only add another one. */
export function RetryLetter({ letter: { queue, ...body } }: { readonly letter: Letter }): VNode | null {
  const [outcome, setOutcome] = useState('')
  const mayRetry = useRights({ group: queue })?.group.includes('READ') === true
  const place = `${body.partition}:${body.offset}`
  const run = async (): Promise<void> => {
    const { job, isChanged } = await write(routes.retryJob, { ...ofGroup(queue), body })
    setOutcome(
      isChanged ? 'The job is available again.' : `The job is ${job.state}, so there is nothing to retry.`,
    )
  }
  if (!mayRetry) return null
  return (
    <Opener label="Retry">
      {close => (
        <Dialog title={`Retry job ${place}`} close={close}>
          <ActionForm
            verb="Retry"
            command={commandLine('job retry', [queue, place])}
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
