// A worker with dmq/queue, as a process. Arguments: the file for its history, and the URLs of the storage nodes.
import { dirname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { connect, Reject } from '../../packages/dmq-queue/src/index.ts'
import { Transport } from '../../packages/dmq-queue/src/transport.ts'
import { tlsIn } from './crew.ts'
import { type JobEvent, LOCK_MS, note, outcomeOf, QUEUE, timeOf } from './job-history.ts'

const [file, urls] = process.argv.slice(2) as [string, string]
const byReceipt = new Map<string, JobEvent>()

// The library tells nobody when an acceptance is answered, so the history is taken from its requests.
const { send } = Transport.prototype
Transport.prototype.send = async function (request, signal) {
  const { accept = [] } = JSON.parse(String(request.sent.body ?? '{}')) as { accept?: string[] }
  const askedAt = timeOf()
  note(
    file,
    accept.map(receipt => ({ ...byReceipt.get(receipt)!, kind: 'accepting', at: askedAt })),
  )
  const answer = await send.call(this, request, signal)
  if (answer.status !== 200) return answer

  const { records = [], lost } = answer.body as { records?: ReceivedJob[]; lost: string[] }
  const at = timeOf()
  const accepted = accept
    .filter(receipt => !lost.includes(receipt))
    .map((receipt): JobEvent => {
      const delivered = byReceipt.get(receipt)!
      return { ...delivered, kind: 'accepted', at, isHeld: at < delivered.at + LOCK_MS }
    })
  for (const { receipt, headers, value, deliveryCount: attempt } of records)
    byReceipt.set(receipt, {
      kind: 'delivered',
      place: `${headers.findLast(({ name }) => name === SCHEDULE_HEADERS.runId)!.value}`,
      job: Number(value),
      attempt,
      at: askedAt,
    })
  note(file, [...accepted, ...records.map(({ receipt }) => byReceipt.get(receipt)!)])
  return answer
}

const connection = connect({ urls, ...tlsIn(dirname(file)) })
connection.queue<number>(QUEUE).work(
  async ({ value: job, attempt, signal }) => {
    // A few jobs outlast their lock, and need renewals.
    await pause(job % 5_000 === 5 ? 1.5 * LOCK_MS : job % 7, null, { signal })
    const outcome = outcomeOf({ job, attempt })
    if (outcome !== 'accept') throw outcome === 'reject' ? new Reject('as planned') : new Error('as planned')
  },
  { concurrency: 32, onError: () => {} },
)
process.once('SIGTERM', () => connection.close({ graceMs: 1_000 }))
