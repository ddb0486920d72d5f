import { type ShareRules, shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { acknowledgeRanges, type Outcome } from '../../../../src/storage-node/shares/acknowledgements.ts'
import { Grant, SharePartition } from '../../../../src/storage-node/shares/share-partition.ts'
import { NO_PROGRESS, ShareState } from '../../../../src/storage-node/shares/share-state.ts'

export const LOCK_MS = 30_000
export const LETTERS = { 'errors.deadletterqueue.topic.name': 'dlq.q' }
export const backoffOf = (ms: number) => ({
  'share.release.backoff.mode': 'fixed',
  'share.release.backoff.ms': `${ms}`,
})
export const FRESH = { progress: { ...NO_PROGRESS, stateEpoch: 1 }, ranges: [] }

/** A leader with a log of `end` records, and its coordinator. */
export class Scene {
  now = 1_000_000
  end: number
  keys: readonly number[] = []
  partition: SharePartition
  readonly stored = new ShareState(FRESH)

  constructor(end: number, config: Record<string, string> = {}, rules: Partial<ShareRules> = {}) {
    this.end = end
    this.partition = new SharePartition(
      new ShareState(FRESH),
      { ...shareRulesFrom(config), ...rules },
      this.now,
    )
  }

  /** Names that begin with m are members with a share session. The locks of others outlast their leader, as those that older releases have stored do. */
  take(name: string, max = 1): number[] {
    const { partition } = this
    partition.expireTimers(this.now)
    const owner = { name, isSession: name.startsWith('m'), lockMs: LOCK_MS, request: '', call: 'c' }
    const [grant, taken] = [new Grant(owner, partition.suspectsLockedBy(owner)), [] as number[]]
    for (
      let offset = partition.nextFor(grant.suspects);
      offset < this.end && taken.length < max;
      offset = partition.nextFor(grant.suspects)
    ) {
      if (offset === partition.state.progress.removed[0]) {
        partition.skip(offset, offset + 1, false)
        continue
      }
      const job = partition.acquire(offset, this.keys[offset] ?? 0, grant, this.now)
      if (job === 'blocked') continue
      taken.push(offset)
    }
    return taken
  }

  say(name: string, offset: number, type: Outcome['type']): boolean {
    const ranges = [{ first: offset, last: offset, outcomes: [{ type }] }]
    return (
      acknowledgeRanges(this.partition, { name, isSession: name.startsWith('m') }, ranges, this.now) === null
    )
  }

  job(offset: number): any {
    return this.partition.state.jobs.get(offset)
  }

  failOver(keptUpTo = this.end): void {
    this.stored.apply(this.partition.takeChange())
    this.partition = new SharePartition(new ShareState(this.stored.whole()), this.partition.rules, this.now)
    this.partition.takeOver({ leaderEpoch: this.stored.progress.nextEpoch + 1, keptUpTo }, this.now)
  }
}
