// A share consumer, as a process. Arguments: the file for its history, and the Kafka ports of the storage nodes.
import { setTimeout as pause } from 'node:timers/promises'
import type { SharedRecord } from '../harness/kafka/share-consumer.ts'
import { type Judged, type ShareWork, workShared } from '../harness/kafka/share-worker.ts'
import {
  type Delivery,
  GROUP,
  type JobEvent,
  LOCK_MS,
  note,
  outcomeOf,
  QUEUE,
  timeOf,
} from './job-history.ts'

/** A member finds added partitions only when it joins. */
const MEMBERSHIP_MS = 10_000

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

const work: Omit<ShareWork, 'signal'> = {
  ports: ports.split(',').map(Number),
  group: GROUP,
  topic: QUEUE,
  maxRecords: 50,
  async judge(records) {
    const judged = records.map(one => ({ ...one, type: outcomeOf(deliveryOf(one)) }))
    const delivered = records.map(
      (one): JobEvent => ({ ...deliveryOf(one), kind: 'delivered', at: timeOf(one.askedAt) }),
    )
    note(file, delivered)
    // So that faults meet records that it holds.
    if (records.length > 0) await pause(50)
    note(file, acceptances(judged, 'accepting'))
    return judged
  },
  confirmed: judged => note(file, acceptances(judged, 'accepted')),
}
while (!stop.signal.aborted) {
  const leaving = new AbortController()
  const timer = setTimeout(() => leaving.abort(), MEMBERSHIP_MS)
  await workShared({ ...work, signal: AbortSignal.any([stop.signal, leaving.signal]) })
  clearTimeout(timer)
}
// A connection that was made after its time was over would keep the process alive.
process.exit()
