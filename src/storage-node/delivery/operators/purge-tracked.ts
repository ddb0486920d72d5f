import { DmqError } from '../../../shared/base/errors.ts'
import { JOBS_HAVE_CHILDREN, supports } from '../../../shared/metadata/features.ts'
import type { LeftLetter } from '../../../shared/protocol/peers/tracked-messages.ts'
import { NEXT_RUN, WAITING_CHILDREN } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change, ChangeOf } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { TrackedClient } from '../schedulers/tracked-client.ts'
import { statusesOf } from '../tracked/statuses-of.ts'

/** In the order in which jobs move, so that none slips through. */
const PURGED = {
  all: [
    { state: WAITING_CHILDREN },
    { state: 'delayed' },
    { state: 'prioritized' },
    { state: 'waiting' },
    { state: 'active' },
  ],
  scheduled: [{ state: 'delayed', isInBackoff: false }],
  waiting: [
    { state: 'delayed', isInBackoff: true },
    { state: 'waiting', isInBackoff: true },
  ],
  available: [
    { state: WAITING_CHILDREN },
    { state: 'prioritized' },
    { state: 'waiting', isInBackoff: false },
  ],
  dead: [{ state: 'failed' }],
  completed: [{ state: 'completed' }],
} as const satisfies Record<string, readonly ChangeOf<'removeAll'>[]>

/** `afterDead`: gets the dead jobs whose statuses are removed. Their dead letters may be still to come. */
export type Purge = {
  readonly which: keyof typeof PURGED
  readonly before: number
  readonly afterDead: (all: readonly LeftLetter[]) => Promise<void>
}

/** Removes the tracked jobs that a purge means. The next jobs of job schedulers stay. A purge of all frees the ids too. */
export async function purgeTracked(
  { clusterView }: Broker,
  tracked: TrackedClient,
  queue: string,
  { which, before, afterDead }: Purge,
): Promise<void> {
  const schedule = statusesOf(clusterView.image, queue)
  if (schedule === null) return
  const spared = which === 'dead' || which === 'completed' ? {} : { unlessField: NEXT_RUN }
  const hasFlows = supports(clusterView.image.cluster, JOBS_HAVE_CHILDREN)
  const steps = PURGED[which]
    .filter(({ state }) => hasFlows || state !== WAITING_CHILDREN)
    .map(
      filter =>
        (from: number): Change => ({ removeAll: { ...filter, ...spared, before, from } }),
    )
  if (which === 'all') steps.push(from => ({ freeIds: { before, from } }))
  for (const pageAt of steps)
    for (let from = 0, left = 1; left > 0; ) {
      const changed = await tracked.change(schedule, queue, { changes: [pageAt(from)] }, true)
      const result = changed === UNKNOWN ? undefined : changed.results[0]
      if (result?.count === undefined)
        throw new DmqError(
          'COMMIT_TIMEOUT',
          `${queue} may still have some tracked jobs: ${schedule.name} has no leader that is ready. Purge again`,
        )
      if (changed !== UNKNOWN && changed.leftLetters !== undefined) await afterDead(changed.leftLetters)
      left = result.count
      from = result.passed!
    }
}
