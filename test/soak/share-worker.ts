// A share consumer, as a process. Arguments: the file for its history, and the Kafka ports of the storage nodes.
import { setTimeout as pause } from 'node:timers/promises'
import type { SharedRecord } from '../harness/kafka/share-consumer.ts'
import { type Judged, workShared } from '../harness/kafka/share-worker.ts'
import { type Delivery, type JobEvent, LOCK_MS, note, outcomeOf, QUEUE, timeOf } from './job-history.ts'

const [file, ports] = process.argv.slice(2) as [string, string]
const stop = new AbortController()
process.once('SIGTERM', () => stop.abort())

function deliveryOf({ partition, offset, deliveryCount, record }: SharedRecord): Delivery {
  return { place: `${partition}-${offset}`, job: Number(`${record!.value}`), attempt: deliveryCount }
}

function acceptances(judged: readonly Judged[], kind: JobEvent['kind']): JobEvent[] {
  const at = timeOf()
  // As with Kafka, an acknowledgement after the lock gets no error if another member has finished the record since.
  return judged
    .filter(({ type }) => type === 'accept')
    .map(one => ({ ...deliveryOf(one), kind, at, isHeld: at < timeOf(one.askedAt) + LOCK_MS }))
}

await workShared({
  ports: ports.split(',').map(Number),
  group: QUEUE,
  topic: QUEUE,
  maxRecords: 10,
  signal: stop.signal,
  async judge(records) {
    const judged = records.map(one => ({ ...one, type: outcomeOf(deliveryOf(one)) }))
    const delivered = records.map(
      (one): JobEvent => ({ ...deliveryOf(one), kind: 'delivered', at: timeOf(one.askedAt) }),
    )
    note(file, delivered)
    // It waits right at the leader. If it took no time, it would leave nothing to the workers over HTTP.
    if (records.length > 0) await pause(200)
    note(file, acceptances(judged, 'accepting'))
    return judged
  },
  confirmed: judged => note(file, acceptances(judged, 'accepted')),
})
// A connection that was made after its time was over would keep the process alive.
process.exit()
