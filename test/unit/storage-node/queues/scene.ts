import { type ShareRules, shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { acknowledgeClaim, type Outcome } from '../../../../src/storage-node/queues/acknowledgements.ts'
import { Grant, SharePartition } from '../../../../src/storage-node/queues/share-partition.ts'
import { NO_PROGRESS, ShareState } from '../../../../src/storage-node/queues/share-state.ts'

export const LOCK_MS = 30_000
export const LETTERS = { 'errors.deadletterqueue.topic.name': 'dlq.q' }
export const FRESH = { progress: { ...NO_PROGRESS, stateEpoch: 1 }, ranges: [] }

/** A leader with a log of `end` records, and its coordinator. */
export class Scene {
  now = 1_000_000
  end: number
  keys: readonly number[] = []
  partition: SharePartition
  readonly stored = new ShareState(FRESH)
  readonly #claims = new Map<string, { offset: number; stateEpoch: number; lock: number }>()

  constructor(end: number, config: Record<string, string> = {}, rules: Partial<ShareRules> = {}) {
    this.end = end
    this.partition = new SharePartition(
      new ShareState(FRESH),
      { ...shareRulesFrom(config), ...rules },
      this.now,
    )
  }

  /** Names that begin with m are members with a share session. */
  take(name: string, max = 1, request = '', call = 'c'): number[] {
    const { partition } = this
    partition.expireTimers(this.now)
    const owner = { name, isSession: name.startsWith('m'), lockMs: LOCK_MS, request, call }
    const [grant, taken] = [new Grant(owner, partition.suspectsHeldBy(owner)), [] as number[]]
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
      this.#claims.set(`${name} ${offset}`, {
        offset,
        lock: job.lock,
        stateEpoch: partition.state.progress.stateEpoch,
      })
      taken.push(offset)
    }
    return taken
  }

  say(name: string, offset: number, type: Outcome['type'], more: Partial<Outcome> = {}): boolean {
    return (
      acknowledgeClaim(
        this.partition,
        this.#claims.get(`${name} ${offset}`)!,
        { type, ...more },
        this.now,
      ) === 'applied'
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
