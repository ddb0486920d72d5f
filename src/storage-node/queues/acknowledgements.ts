import { type Consumer, isHeldBy } from './job.ts'
import type { SharePartition } from './share-partition.ts'

/**
 * The record of a tracked job is also accepted when its status decides how the job goes on. `none`: the attempt was postponed.
 * `last`: it has failed for good.
 */
export type AcceptedEnd = 'success' | 'none' | 'failure' | 'last'

/** What a holder says of a job. `gap`: the offset has no record. `giveBack`: a release that uses no attempt. */
export type Outcome = {
  readonly type: 'gap' | 'accept' | 'release' | 'giveBack' | 'reject' | 'renew'
  /** Of a release or a giveBack; left out: the group's backoff after a release, and no wait after a giveBack. */
  readonly delayMs?: number | undefined
  readonly reason?: string | undefined
  /** Of an acceptance. Left out: a success. */
  readonly countsAs?: AcceptedEnd | undefined
}

/** Acknowledgements of a share consumer: one outcome for all these offsets, or one for each. */
export type AcknowledgedRange = {
  readonly first: number
  readonly last: number
  readonly outcomes: readonly Outcome[]
}

/** What a worker over HTTP knows of its job. */
export type Claim = { readonly offset: number; readonly stateEpoch: number; readonly lock: number }

/**
 * Applies the acknowledgements of a member by Kafka's rules: all of them, or none. Returns the offset that it does not hold;
 * null: they are applied. Offsets before the start offset are passed over. The ranges must not overlap.
 */
export function acknowledgeRanges(
  partition: SharePartition,
  member: Consumer,
  ranges: readonly AcknowledgedRange[],
  now: number,
): number | null {
  partition.expireTimers(now)
  const { state } = partition
  const held: [offset: number, outcome: Outcome][] = []
  let start: number | undefined
  for (const { first, last, outcomes } of ranges)
    for (let offset = first; offset <= last; offset++) {
      const job = state.jobs.get(offset)
      if (job !== undefined && isHeldBy(job, member))
        held.push([offset, outcomes[offset - first] ?? outcomes[0]!])
      else {
        start ??= state.start
        if (offset >= start) return offset
        offset = start - 1
      }
    }
  for (const [offset, outcome] of held) {
    partition.acknowledge(offset, outcome, now)
    if (outcome.type === 'accept') partition.noteEnd('accepted', offset)
    else if (outcome.type !== 'gap' && partition.isFinished(offset)) partition.noteEnd('dead', offset)
  }
  return null
}

/**
 * Applies what a worker says of one job. A repeat changes nothing, and gets the same
 * result. Only the repeat of a release is lost once another worker has acquired the job.
 */
export function acknowledgeClaim(
  partition: SharePartition,
  { offset, stateEpoch, lock }: Claim,
  outcome: Outcome,
  now: number,
): 'applied' | 'lockLost' {
  partition.expireTimers(now)
  const { progress, jobs } = partition.state
  if (stateEpoch !== progress.stateEpoch || !partition.hasHandedOut(offset, lock)) return 'lockLost'
  const job = jobs.get(offset)
  const { type } = outcome
  if (job === undefined || job.state === 'dead') {
    const fate =
      job === undefined
        ? partition.state.deaths.judge({ offset, lock })
        : job.lock === lock
          ? 'lastAttempt'
          : 'mayBeDead'
    const isRepeat = fate === 'finished' || (fate === 'lastAttempt' && type !== 'accept')
    return isRepeat && type !== 'renew' ? 'applied' : 'lockLost'
  }

  // This is how the handler hears of it.
  if (job.cause === 'removed' && type === 'renew') return 'lockLost'
  const isOwn = job.lock === lock
  if (isOwn && (job.state === 'acquired' || type === 'reject')) partition.acknowledge(offset, outcome, now)
  else if (type !== 'accept') return isOwn && type !== 'renew' ? 'applied' : 'lockLost'
  else if (lock < job.firstLock || lock > job.lock) return 'lockLost'
  // The work is done, however late. To run it again would help nobody.
  else if (job.state === 'available') partition.acknowledge(offset, outcome, now)
  else if (partition.rules.countsLateAcceptances) partition.acceptLate(offset, outcome.countsAs)
  else return 'lockLost'
  return 'applied'
}
