import type { ControllerOptions } from '../../../src/metadata-node/controller/controller.ts'
import { FEATURES, SERVED_FROM } from '../../../src/shared/metadata/features.ts'
import type { TierLimits } from '../../../src/storage-node/tiers/limits.ts'
import type { Chance } from '../../harness/chance.ts'
import { excused } from '../excuses.ts'
import type { FaultKind } from '../nemesis/faults.ts'
import type { Plan } from '../plan.ts'
import { FIRST_BROKER } from './addresses.ts'
import { BROKER_FAULT_KINDS, type BrokerFaultKind, DISK_FAULT_KINDS } from './fault-kinds.ts'
import type { Limits } from './limits.ts'
import { drawLimits } from './limits.ts'

/** Plan for the storage nodes of a run, on top of the plan for its metadata nodes. */
export type BrokerPlan = {
  readonly brokers: readonly { readonly id: number; readonly rack: string; readonly hostId?: number }[]
  readonly controller: Omit<ControllerOptions, 'nodeId' | 'url'>
  readonly heartbeatMs: number
  readonly limits: Limits
  /** The clocks of storage nodes differ by up to this much. */
  readonly skewMs: number
  /** A call to the disk takes up to this long. */
  readonly diskMs: number
  readonly faults: readonly BrokerFaultKind[]
  readonly faultEveryMs: number
  readonly outageMs: number
  readonly lossPercent: number
  readonly stuckMs: number
  readonly producers: number
  /** Most requests that a producer sends without waiting for an answer. */
  readonly burstMax: number
  readonly thinkMs: number
  readonly adminEveryMs: number
  /** Set when unclean elections and forced removals happen: records may be lost with them. */
  readonly allowsLoss: boolean
  readonly minIsr: number
  /**
   * Set when no broker loses its disk before all replicas are in sync again. Then, with two members in every ISR that commits,
   * nothing may be lost at all.
   */
  readonly careful: boolean
  /** Set when brokers register an address for Kafka's clients. Most clients of a run find brokers without one. */
  readonly hasListeners?: boolean
  /** Shorter timers of the expiry clock keep their length, as those of locks must. Left out: all are hastened. */
  readonly hastyFromMs?: number
  /** Set when topics are tiered: the limits for that, and the configs that they get. */
  readonly tier?: {
    readonly limits: Partial<TierLimits>
    readonly configFor: (cleanup: object) => Record<string, string>
  }
  /** Memory for unfinished jobs, and for the batches that they are read from. Left out: plenty. */
  readonly budgets?: {
    readonly jobBytes: number
    readonly jobBatchBytes: number
    readonly recordsPerIndex: number
  }
  /** By so many rows the children of flows may pass the limit of their queue. Left out: as in a real node. */
  readonly spareRows?: number
}

/** Faults of metadata nodes. Faults that remove one for good are left to the runs that are about metadata nodes. */
const METADATA_FAULTS: readonly FaultKind[] = [
  'kill',
  'powerFailure',
  'gracefulStop',
  'transfer',
  'pause',
  'clockDrift',
  'clockJump',
  'slowDisk',
  'cutOneWay',
  'cutSymmetric',
  'isolate',
  'slowLinks',
  'leaderHunt',
  'longOutage',
  'powerFailureOfAll',
]

export const NEWEST = FEATURES['metadata.version'].max

export function drawBrokerPlan(chance: Chance, count: number): BrokerPlan {
  const sessionTimeoutMs = chance.pick([1_000, 2_000, 3_000])
  const racks = chance.pick([1, 2, 3])
  const drawn = chance.shuffled(BROKER_FAULT_KINDS).slice(0, chance.between(3, 7))
  const allowsLoss = chance.happens(0.25)
  const careful = !allowsLoss && chance.happens(0.5)

  const plan: BrokerPlan = {
    brokers: Array.from({ length: count }, (_, i) => ({ id: FIRST_BROKER + i, rack: `r${i % racks}` })),
    controller: {
      sessionTimeoutMs,
      leaderBalanceDelayMs: chance.pick([0, 1_000, 5_000]),
      foundingLevels: {
        'metadata.version': chance.happens(0.7) ? NEWEST : chance.between(SERVED_FROM, NEWEST - 1),
      },
      moves: { recoveryDelayMs: chance.pick([0, 4_000, 10_000]) },
      movesMax: chance.pick([1, 3, 10]),
    },
    heartbeatMs: sessionTimeoutMs / chance.pick([4, 6]),
    limits: drawLimits(chance.fork()),
    skewMs: chance.pick([0, 100_000]),
    diskMs: chance.pick([0.2, 2, 10]),
    faults: drawn,
    faultEveryMs: chance.pick([300, 800, 2_000]),
    outageMs: sessionTimeoutMs * chance.pick([0.3, 1, 2]),
    lossPercent: chance.pick([0, 0, 1, 5]),
    stuckMs: chance.pick([500, 2_000]),
    producers: chance.between(2, 5),
    burstMax: chance.pick([1, 4, 12]),
    thinkMs: chance.pick([20, 60]),
    adminEveryMs: chance.pick([400, 1_500, 5_000]),
    allowsLoss,
    minIsr: careful ? 2 : chance.pick([1, 2, 2, 2]),
    careful,
  }

  const ofDisks = chance.happens(careful ? 0.6 : 0.2) ? DISK_FAULT_KINDS : []
  return { ...plan, faults: [...drawn, ...ofDisks] }
}

/** For runs whose clients must get all that was written. */
export function withoutLoss(plan: BrokerPlan): BrokerPlan {
  excused('run-without-loss', !plan.careful)
  return { ...plan, allowsLoss: false, careful: true, minIsr: 2 }
}

/** Plan for the metadata nodes of such a run. It is calmer, because their faults are only half of the test. */
export function calmer(plan: Plan, chance: Chance, nodes: number | null): Plan {
  const size = nodes ?? chance.pick([1, 3, 3, 3, 5])
  const clocks = Array.from({ length: size }, (_, i) => plan.clocks[i % plan.clocks.length]!)
  const faults = chance.shuffled(METADATA_FAULTS).slice(0, chance.between(1, 4))
  return {
    ...plan,
    voters: size,
    clocks: chance.happens(0.5) ? clocks : clocks.map(clock => ({ ...clock, skewMs: 0 })),
    faults: chance.happens(0.3) ? [] : faults,
    faultEveryMs: plan.raft.electionTimeoutMs * chance.pick([10, 20, 40]),
    outageMs: plan.raft.electionTimeoutMs * chance.pick([2, 5]),
    foundInPeace: true,
    chaosMs: chance.pick([15_000, 25_000]),
    network: { ...plan.network, queuedBytesMax: 16_000_000 },
    speed: { leastMs: 0.05, meanMs: Math.min(8, plan.speed.meanMs) },
    raft: { ...plan.raft, uncommittedBytesMax: 65_536 },
    minorityStaysDown: false,
  }
}
