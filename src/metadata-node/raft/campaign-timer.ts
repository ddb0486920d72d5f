import type { Milliseconds } from './entry.ts'
import type { RaftOptions } from './options.ts'

/** Delay between the campaigns of one successor of a lost leader and the next. */
const HASTY_STEP_MS = 25
const HASTY_MS_MIN = 5
const HASTY_MS_SPREAD = 20

/** Decides when to campaign: an election timeout after the last word of a leader, or at once if there is none to wait for. */
export class CampaignTimer {
  readonly #options: RaftOptions
  /** Time until which a campaign is retried within milliseconds, because the leader's process is known to be gone. */
  #hastyUntil: Milliseconds = Number.NEGATIVE_INFINITY

  constructor(options: RaftOptions) {
    this.#options = options
  }

  /** Ends the quick retries: there is a leader. */
  calm(): void {
    this.#hastyUntil = Number.NEGATIVE_INFINITY
  }

  /** Begins quick retries: the leader is gone. Returns the time at which the successor at `place` in their order campaigns. */
  hasten(now: Milliseconds, place: number): Milliseconds {
    this.#hastyUntil = now + 2 * this.#options.electionTimeoutMs
    return now + place * HASTY_STEP_MS
  }

  /**
   * Returns the time of the next campaign. It is drawn again at every change of role or term, so that nodes that collided
   * once do not collide for ever. Once the leader is known to be gone, a pre-vote is repeated soon, for it costs nothing; a
   * real vote needs time to reach the disks.
   */
  campaignAt(now: Milliseconds, kind: 'real' | 'preVote' = 'preVote'): Milliseconds {
    const { electionTimeoutMs, electionJitterMs, random } = this.#options
    if (now >= this.#hastyUntil) return now + electionTimeoutMs + Math.floor(random() * electionJitterMs)
    return now + (kind === 'real' ? this.realVoteMs() : this.soonMs())
  }

  /** Time that a real vote may take where disks are healthy. */
  realVoteMs(): Milliseconds {
    return this.#options.electionTimeoutMs / 4 + this.soonMs()
  }

  soonMs(): Milliseconds {
    return HASTY_MS_MIN + Math.floor(this.#options.random() * HASTY_MS_SPREAD)
  }
}
