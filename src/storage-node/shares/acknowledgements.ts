import { type Consumer, isHeldBy } from './job.ts'
import type { SharePartition } from './share-partition.ts'

/** What a holder says of a job. `gap`: the offset has no record. `giveBack`: a release that uses no attempt. */
export type Outcome = {
  readonly type: 'gap' | 'accept' | 'release' | 'giveBack' | 'reject' | 'renew'
}

/** Acknowledgements of a share consumer: one outcome for all these offsets, or one for each. */
export type AcknowledgedRange = {
  readonly first: number
  readonly last: number
  readonly outcomes: readonly Outcome[]
}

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
