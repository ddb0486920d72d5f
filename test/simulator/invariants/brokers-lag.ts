import { membersOf } from '../../../src/shared/metadata/replication.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import { excused } from '../excuses.ts'
import { keyOf } from './brokers-names.ts'
import { violated } from './violation.ts'

/** The coarsest clock of a storage node ticks in these steps. */
const TICK_MS = 1

/** The last moment at which a leader had committed its whole log: every member of the ISR was caught up then. */
type CaughtUp = { readonly epoch: number; readonly at: number }

export type LagInvariantsParts = {
  readonly now: () => number
  /** Runs a check, and fails the run if it throws. */
  readonly guarded: (check: () => void) => void
  /** Called for a record that ends a quiet time of more than the lag time. */
  readonly silenceEnded: () => void
  readonly lagMs: number
}

/** Checks that a healthy replica stays in its ISR: no leader puts out a follower that was caught up within the lag time. */
export class LagInvariants {
  readonly #parts: LagInvariantsParts
  readonly #watched = new WeakSet<HostedPartition>()
  readonly #caughtUp = new WeakMap<HostedPartition, CaughtUp>()

  constructor(parts: LagInvariantsParts) {
    this.#parts = parts
  }

  watch(hosted: HostedPartition): void {
    if (this.#watched.has(hosted)) return
    this.#watched.add(hosted)
    this.#watchAppends(hosted)
    this.#watchProposals(hosted)
  }

  #watchAppends(hosted: HostedPartition): void {
    const { now, lagMs, silenceEnded } = this.#parts
    const { appendAsLeader } = hosted
    let last = { epoch: -1, at: 0 }
    hosted.appendAsLeader = (batch, options) => {
      const { end, highWatermark, replica } = hosted
      const result = appendAsLeader.call(hosted, batch, options)
      if (hosted.end === end) return result

      const append = { epoch: replica.epoch, at: now() }
      // A commit from an earlier epoch says nothing about the followers of this one.
      if (last.epoch === append.epoch && highWatermark === end) {
        this.#caughtUp.set(hosted, append)
        if (append.at - last.at > lagMs) silenceEnded()
      }
      last = append
      return result
    }
  }

  #watchProposals(hosted: HostedPartition): void {
    const { isrToPropose, replica } = hosted
    hosted.isrToPropose = (clusterView, lagMs, now) => {
      const before = replica.proposal
      const proposal = isrToPropose.call(hosted, clusterView, lagMs, now)
      if (proposal === null || proposal === before) return proposal

      const stays = (id: number): boolean => proposal.members.some(({ brokerId }) => brokerId === id)
      for (const id of membersOf(replica.partition.replicas, replica.partition.isr))
        if (!stays(id))
          this.#parts.guarded(() =>
            this.#checkRemoval(hosted, id, clusterView.image.broker(id)?.fault?.copies === false),
          )
      return proposal
    }
  }

  #checkRemoval(hosted: HostedPartition, followerId: number, cannotCopy: boolean): void {
    const caughtUp = this.#caughtUp.get(hosted)
    if (caughtUp?.epoch !== hosted.replica.epoch) return
    const behindMs = this.#parts.now() - caughtUp.at
    if (
      behindMs + TICK_MS < this.#parts.lagMs &&
      !excused('follower-cannot-copy', cannotCopy, `${followerId} of ${keyOf(hosted)}`)
    )
      violated(
        'B14',
        `broker ${hosted.replica.brokerId} puts ${followerId} out of the ISR of ${keyOf(hosted)}, which was caught up ${behindMs.toFixed(0)} ms ago`,
      )
  }
}
