import { randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import type { AcknowledgeBody, ReceivedJob } from 'dmq-wire/rest/job-schemas'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { duration, wholeNumber } from '../arguments.ts'
import { onQueue, queueCommand, storageClient } from '../queues/queue-access.ts'
import { contentText } from '../queues/queue-texts.ts'
import { table } from '../table.ts'

type ReceiveFlags = {
  readonly max: number
  readonly wait: number
  readonly accept?: boolean
  readonly release?: string
  readonly reject?: string
}

export function receiveCommand(group: Command): void {
  queueCommand(
    group,
    'receive',
    'receive jobs as a worker does, and print them; they return to the queue unless you accept, release or reject them',
    'emails --wait 20s',
    'emails --max 10 --accept',
    "emails --reject 'no such customer'",
  )
    .option('-n, --max <n>', 'maximum number of jobs', wholeNumber, 1)
    .option('--wait <duration>', 'how long to wait for one, up to 60s', duration, 0)
    .addOption(new Option('--accept', 'complete them').conflicts(['release', 'reject']))
    .addOption(
      new Option('--release <reason>', 'fail this attempt, so that they are retried').conflicts('reject'),
    )
    .option('--reject <reason>', 'give them up, so that they are dead')
    .action(
      onQueue<ReceiveFlags>(async (session, groupId, flags) => {
        const client = await storageClient(session, flags.wait)
        const params = { groupId }
        const worker = `dmq-queue-receive-${randomUUID().slice(0, 8)}`
        const asked = { worker, requestId: worker, max: flags.max, waitMs: flags.wait }
        const { records } = await client.call(routes.receiveJobs, { params, body: asked })
        // Printed first: a job that nobody has seen must not be accepted.
        session.print(
          records.map(({ receipt: _, lockMs: __, ...job }) => job),
          () => receivedText(records),
        )
        if (records.length === 0) return
        const { lost } = await client.call(routes.acknowledgeJobs, {
          params,
          body: outcomeOf(records, flags),
        })
        if (lost.length > 0)
          session.note('JOBS_LOST', `${lost.length} of them went to other workers, or were purged`)
      }),
    )
}

function outcomeOf(jobs: readonly ReceivedJob[], { accept, release, reject }: ReceiveFlags): AcknowledgeBody {
  const receipts = jobs.map(({ receipt }) => receipt)
  if (accept === true) return { accept: receipts }
  if (reject !== undefined) return { reject: receipts.map(receipt => ({ receipt, reason: reject })) }
  const how = release === undefined ? { counts: false } : { reason: release }
  return { release: receipts.map(receipt => ({ receipt, ...how })) }
}

function receivedText(jobs: readonly ReceivedJob[]): string {
  if (jobs.length === 0) return 'no job is available'
  return table(
    ['ID', 'ATTEMPT', 'KEY', 'VALUE'],
    jobs.map(job => [
      job.status.givenId ?? job.status.id,
      job.deliveryCount,
      contentText(job.key),
      contentText(job.value),
    ]),
  )
}
