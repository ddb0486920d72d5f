// The stage for the delayed jobs without a status.

import { inParallel } from '../../../shared/base/in-parallel.ts'
import { PHASES_OF } from '../../../shared/protocol/rest/job-phases.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { cancelDelayed } from '../../delivery/operators/schedule-side.ts'
import { scheduleNotServed } from '../faults.ts'
import { searchedOf } from '../searched.ts'
import { type Bulk, count, hasAll, PAGE, type Stage } from './bulk.ts'

export const changeDelayed: Stage = async bulk => {
  const { access, topics, phases, dropsRanges, cursor } = bulk
  if (topics.schedule === null || !phases.includes('scheduled')) return true
  if (dropsRanges) {
    const step = await cancelDelayed(access.broker, topics.schedule, hasAll(bulk, PHASES_OF.unfinished))
    count(bulk, 'scheduled', step.count)
    return step.isDone
  }
  const next = await access.peers.retry(() => changePage(bulk))
  if (next === UNKNOWN) throw scheduleNotServed(topics.schedule, 'COMMIT_TIMEOUT')
  if (next.after !== null) cursor.after = next.after
  return next.after === null
}

/** Unknown: a job was on its way into the topic. The page is read again until it has arrived, or the stage of the topic could miss it. */
async function changePage(bulk: Bulk): Promise<{ readonly after: string | null } | typeof UNKNOWN> {
  const { sources, action, phases, test, isDryRun, cursor } = bulk
  const page = await sources.schedule.list({
    phase: 'scheduled',
    after: cursor.after ?? null,
    limit: PAGE.jobs,
    filter: test,
  })
  const meant = page.jobs.filter(
    found =>
      sources.schedule.wasThereAt(found.cursor, cursor.scheduleEnd) &&
      (test?.(searchedOf(found.job)) ?? true),
  )
  let hasMoved = false
  await inParallel(meant, PAGE.atOnce, async found => {
    const acted = isDryRun
      ? 'changed'
      : await sources.schedule.act(found, action === 'retry' ? action : 'remove')
    if (acted === 'changed') count(bulk, 'scheduled')
    else hasMoved = true
  })
  return hasMoved && phases.includes('available') ? UNKNOWN : { after: page.next }
}
