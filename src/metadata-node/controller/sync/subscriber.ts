import type { Timer } from '../../../shared/io/clock.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'

/** A storage node had other metadata than the controller at the same version. */
export type Divergence = {
  readonly at: number
  readonly version: number
  readonly stateHash: string
  readonly expected: string
}

/** A storage node, as the publisher sees it. Times are epoch milliseconds. */
export type Subscriber = {
  broker: Broker
  /** Version that the node reports; null until it has answered in this term. */
  version: number | null
  stateHash: string | null
  /** One request is under way. */
  busy: boolean
  failures: number
  /** Time before which nothing is sent, in monotonic milliseconds. */
  retryAt: number
  /** Tries again at that time. */
  timer: Timer | null
  lastPushAt: number | null
  lastAckAt: number | null
  lastFailure: string | null
  /** The failure was reported, and no push has succeeded since. */
  failureIsTold: boolean
  /** The node's metadata is wrong: it is told to fetch the whole image, until its hash agrees. */
  repair: boolean
  /** Monotonic time since which the node reports a version that this node has not reached; null: it does not. */
  aheadSince: number | null
  divergences: number
  lastDivergence: Divergence | null
  /** Callers that asked for everything to be sent, and wait for the result. */
  whole: PromiseWithResolvers<Acknowledged>[]
}

export type Acknowledged = { readonly version: number; readonly stateHash: string | null }

/** Starts again for a new incarnation, which has reported nothing yet. Divergences of the one before stay known: they may be why this one is here. */
export function newSubscriber(broker: Broker, before?: Subscriber): Subscriber {
  return {
    broker,
    version: null,
    stateHash: null,
    busy: false,
    failures: 0,
    retryAt: 0,
    timer: null,
    lastPushAt: null,
    lastAckAt: null,
    lastFailure: null,
    failureIsTold: false,
    repair: false,
    aheadSince: null,
    divergences: before?.divergences ?? 0,
    lastDivergence: before?.lastDivergence ?? null,
    whole: [],
  }
}
