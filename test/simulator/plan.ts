import type { SnapshotOptions } from '../../src/metadata-node/consensus/snapshots.ts'
import type { RaftOptions } from '../../src/metadata-node/raft/options.ts'
import type { Chance } from '../harness/chance.ts'
import { excused } from './excuses.ts'
import { FAULT_KINDS, type FaultKind } from './nemesis/faults.ts'
import type { DriveSpeed } from './world/drive.ts'
import type { Latency } from './world/links.ts'
import type { Lateness } from './world/virtual-clock.ts'
import { type FrameFaults, type NetworkOptions, NO_FRAME_FAULTS } from './world/virtual-network.ts'

/**
 * Plan of one seed: the cluster, its options, and the faults that it meets. Each run has its own mixture. Many faults
 * are left out, so that the others have more effect (swarm testing).
 */
export type Plan = {
  /** Number of nodes that found the cluster. The other machines may join it later. */
  readonly voters: number
  readonly clocks: readonly { skewMs: number; rate: number; granularityMs: number }[]
  readonly latency: Latency
  readonly network: NetworkOptions
  readonly frameFaults: FrameFaults
  readonly speed: DriveSpeed
  readonly lateness: Lateness
  readonly segmentBytes: number
  readonly raft: Omit<
    RaftOptions & SnapshotOptions,
    'id' | 'uuid' | 'configuredVoters' | 'newClusterId' | 'random'
  >
  /** Faults of this run. Each comes as often as it is named. */
  readonly faults: readonly FaultKind[]
  readonly faultEveryMs: number
  readonly outageMs: number
  readonly foundInPeace: boolean
  readonly chaosMs: number
  readonly clients: number
  /** Share of its turns in which a client writes many things at once. */
  readonly burstShare: number
  /** Set when, at the end of the run, nothing is heard of one follower for a while, and little is written. */
  readonly endsDeaf: boolean
  readonly topics: number
  readonly thinkMs: number
  readonly proposalTimeoutMs: number
  /** Set when a minority stays broken in the liveness phase. */
  readonly minorityStaysDown: boolean
  /** Set when nodes start sometimes with the oldest protocol, sometimes with the newest, as in an upgrade that takes long, or is undone. */
  readonly mixedReleases: boolean
  /** Set when nodes join by themselves: the silence after which a disk is replaced. */
  readonly replaceDelayMs?: number
}

const LAGGARDS: { faults: FaultKind[] } = {
  faults: ['longOutage', 'isolate', 'leaderHunt', 'powerFailure', 'pause', 'fork', 'fork', 'lateRead'],
}
/** Delays and repeats many appends. So they arrive after the snapshots that were sent because the appends did not come. */
const LATE_FRAMES: FrameFaults = { lose: 0.02, refuse: 0.1, duplicate: 0.1, delay: 0.3, replay: 0.05 }

/** A run has about this many calls at most. */
const CALLS_MAX = 2_000

export function drawPlan(chance: Chance, nodes: number | null): Plan {
  const voters = nodes ?? chance.pick([1, 2, 3, 3, 3, 4, 5, 5, 5, 7])
  const electionTimeoutMs = chance.pick([100, 150, 300])
  const drawn = drawTroubles(chance, electionTimeoutMs)
  const raft = drawRaftOptions(chance, electionTimeoutMs)

  // Some runs are about nodes that come back from far behind, with a log that parted from the others'.
  const isAboutLaggards = chance.happens(0.2)
  const endangered = isAboutLaggards ? { ...drawn, ...LAGGARDS } : drawn

  // Other runs have nodes that join and leave, whatever else goes on.
  const membersChange = chance.happens(0.35)
  const troubles = withChanges(endangered, membersChange)
  const size = voters + (membersChange ? chance.between(1, 3) : 0)

  return {
    voters,
    clocks: Array.from({ length: size }, () => drawClock(chance)),
    latency: chance.pick([
      { leastMs: 0.05, meanMs: 0.1 },
      { leastMs: 0.2, meanMs: 0.5 },
      { leastMs: 1, meanMs: 3 },
      { leastMs: 0.1, meanMs: electionTimeoutMs / 30 },
    ]),
    network: {
      queuedBytesMax: chance.pick([2_000, 20_000, 16_000_000]),
      stuckMs: chance.pick([300, 1_000, 5_000]),
      needsWayBack: chance.happens(0.5),
    },
    frameFaults: isAboutLaggards && chance.happens(0.5) ? LATE_FRAMES : drawFrameFaults(chance),
    speed: chance.pick([
      { leastMs: 0.05, meanMs: 0.1 },
      { leastMs: 0.1, meanMs: 1 },
      { leastMs: 0.1, meanMs: 8 },
    ]),
    lateness: { timerMs: chance.pick([0, 1, 5]), idleMs: chance.pick([0, 0, 0.2, 2]) },
    segmentBytes: chance.pick([8_192, 16_384, 65_536]),
    raft: isAboutLaggards ? { ...raft, snapshotBytesMin: 200 } : raft,
    ...troubles,
    ...drawWorkload(chance, electionTimeoutMs, troubles.chaosMs),
    burstShare: isAboutLaggards ? 0.1 : 0.01,
    endsDeaf: chance.happens(0.5),
    minorityStaysDown: voters >= 3 && chance.happens(0.4),
    mixedReleases: false,
  }
}

/** Makes some runs an upgrade. A cluster refuses to change its members while they have two releases. */
export function withReleases(plan: Plan, chance: Chance): Plan {
  const mixedReleases = chance.happens(0.2) && !plan.faults.includes('changeMembers')
  return { ...plan, mixedReleases }
}

function drawClock(chance: Chance) {
  return {
    skewMs: chance.between(0, 100_000),
    rate: chance.happens(0.7) ? 1 : 0.9 + 0.2 * chance.fraction(),
    granularityMs: chance.pick([0, 0, 0, 1, 10]),
  }
}

function drawRaftOptions(chance: Chance, electionTimeoutMs: number): Plan['raft'] {
  return {
    electionTimeoutMs,
    electionJitterMs: chance.pick([electionTimeoutMs / 2, electionTimeoutMs]),
    heartbeatIntervalMs: electionTimeoutMs / chance.pick([4, 5, 10]),
    commitNoticeDelayMs: chance.pick([0, 2, 20]),
    appendBytesMax: chance.pick([1, 300, 4_096, 65_536]),
    inflightCountMax: chance.pick([1, 2, 8, 64]),
    inflightBytesMax: chance.pick([1_000, 65_536]),
    uncommittedBytesMax: chance.pick([1_000, 4_000, 65_536]),
    tailBytesMax: chance.pick([0, 500, 5_000, 1_048_576]),
    snapshotPartBytes: chance.pick([100, 1_000, 65_536]),
    snapshotBytesMin: chance.pick([200, 2_000, 20_000, Number.POSITIVE_INFINITY]),
    readsMax: chance.pick([1, 10, 1_000]),
  }
}

function drawFrameFaults(chance: Chance): FrameFaults {
  if (chance.happens(0.4)) return NO_FRAME_FAULTS
  const some = (most: number): number => (chance.happens(0.6) ? 0 : chance.fraction() * most)
  return { lose: some(0.2), refuse: some(0.1), duplicate: some(0.2), delay: some(0.2), replay: some(0.1) }
}

/**
 * Draws three to eight kinds of faults; the others do not come at all. `leaderHunt` comes more often: hardly any other fault
 * leaves terms whose entries are only on some nodes, and most bugs of consensus were found with such terms.
 */
function drawTroubles(chance: Chance, electionTimeoutMs: number) {
  const kinds = FAULT_KINDS.filter(kind => kind !== 'changeMembers')
  const drawn = chance.shuffled(kinds).slice(0, chance.between(3, 8))
  const faults: FaultKind[] = chance.happens(0.3) ? [...drawn, 'leaderHunt'] : drawn

  return {
    faults: chance.happens(0.05) ? [] : faults,
    faultEveryMs: electionTimeoutMs * chance.pick([1, 3, 8]),
    outageMs: electionTimeoutMs * chance.pick([0.5, 2, 5]),
    foundInPeace: chance.happens(0.7),
    chaosMs: electionTimeoutMs * chance.pick([60, 100, 150]),
  }
}

/** Adds changes of members. A change takes many steps, and the faults that come between them are what matters. */
function withChanges<T extends { faults: FaultKind[] }>(troubles: T, membersChange: boolean): T {
  const { faults } = troubles
  return membersChange ? { ...troubles, faults: [...faults, 'changeMembers', 'changeMembers'] } : troubles
}

function drawWorkload(chance: Chance, electionTimeoutMs: number, chaosMs: number) {
  const clients = chance.between(2, 5)
  return {
    clients,
    topics: chance.between(1, 4),
    thinkMs: Math.max(electionTimeoutMs * chance.pick([0.05, 0.2, 0.5]), (clients * chaosMs) / CALLS_MAX),
    proposalTimeoutMs: electionTimeoutMs * chance.pick([2, 5, 10]),
  }
}

/** Scheduled and retrying jobs wait for the controller's clock too. One that is an hour behind would outlast the run. */
export function withSteadyClocks(plan: Plan): Plan {
  excused(
    'steady-clocks',
    plan.faults.includes('clockJump') || plan.clocks.some(({ skewMs }) => skewMs !== 0),
  )
  const clocks = plan.clocks.map(clock => ({ ...clock, skewMs: 0 }))
  return { ...plan, clocks, faults: plan.faults.filter(kind => kind !== 'clockJump') }
}
