// A stored step does not run again, a signal reaches one job, and a job's events are written if and only if it completes.

import type { Durable } from '../history.ts'
import { BATCH_SIZE } from '../world.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const ONCE: Law = {
  name: 'A step, a signal and an event count once',
  clauses: {
    storedStepStaysDone,
    signalReachesOneJob,
    signalIsNotLost,
    eventComesWithCompletion,
    batchKeepsLimits,
  },
}

/** No rewind takes their queues. */
function all<What extends Durable['what']>({ allEvents }: Facts, what: What): (Durable & { what: What })[] {
  return allEvents.filter(one => one.type === 'durable' && one.what === what) as (Durable & { what: What })[]
}

function* storedStepStaysDone(facts: Facts): Iterable<true | Breach> {
  const stored = Map.groupBy(all(facts, 'stepStored'), ({ job }) => job)
  for (const begun of all(facts, 'stepBegun')) {
    const [first] = stored.get(begun.job) ?? []
    yield first === undefined ||
      begun.at < first.at ||
      breach(`the stored step of ${begun.job} has run again`, [], first, begun)
  }
}

/** Each run of a job gets the same signal again. */
function* signalReachesOneJob(facts: Facts): Iterable<true | Breach> {
  const got = all(facts, 'signalGot')
  const sent = all(facts, 'signalSent')
  for (const one of got) {
    const other = got.find(({ job, value }) => (job === one.job) !== (value === one.value))
    const { to = one.job } = sent.find(({ value }) => value === one.value) ?? {}
    yield (other === undefined && [one.job, one.key].includes(to)) ||
      breach(`${one.job} has got ${one.value}`, [], one, other)
  }
}

function* signalIsNotLost(facts: Facts): Iterable<true | Breach> {
  const got = new Set(all(facts, 'signalGot').map(({ value }) => value))
  for (const end of all(facts, 'end'))
    for (const sent of all(facts, 'signalSent')) {
      const waiting = end.jobs.find(({ job, key, waits }) => waits && [job, key].includes(sent.to))
      yield got.has(sent.value) ||
        waiting === undefined ||
        breach(`${waiting.job} still waits for ${sent.value}`, [], sent, end)
    }
}

function* eventComesWithCompletion(facts: Facts): Iterable<true | Breach> {
  const events = Map.groupBy(
    all(facts, 'batch').flatMap(one => one.events),
    ({ job }) => job,
  )
  for (const end of all(facts, 'end'))
    for (const job of new Set([...end.jobs.map(one => one.job), ...events.keys()])) {
      // Only a completed job leaves the lists.
      const { state = 'completed' } = end.jobs.find(one => one.job === job) ?? {}
      const { size } = new Set(events.get(job)?.map(({ runId }) => runId))
      yield size === Number(state === 'completed') ||
        breach(`${job} is ${state}, and has ${size} events`, [], end)
    }
}

/** Its queue has order by key. */
function* batchKeepsLimits(facts: Facts): Iterable<true | Breach> {
  for (const batch of all(facts, 'batch')) {
    const { length } = batch.events
    yield (length <= BATCH_SIZE && new Set(batch.events.map(({ key }) => key)).size === length) ||
      breach('a batch is too large, or has two jobs of one key', [], batch)
  }
}
