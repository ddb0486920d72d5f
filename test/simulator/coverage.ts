import { BROKER_COUNTERS } from './brokers/counters.ts'
import type { Excuse } from './excuses.ts'
import { FEATURES, type FeatureChoice, type FeatureCounter } from './features.ts'
import { JOIN_COUNTERS } from './joins/counters.ts'

/**
 * Rare events, counted over all runs. A run in which nothing happened proves nothing, so a batch fails when an event
 * marked `must` never occurred.
 */
const COUNTERS = {
  elections: 'must',
  electionsSplit: 'must',
  preVotesRefused: 'must',
  votesRefused: 'must',
  stepDowns: 'must',
  truncations: 'must',
  leaderLostInFlight: 'must',
  appendsRejected: 'must',
  readsFromDisk: 'must',
  segmentsRolled: 'must',
  crashes: 'must',
  powerFailures: 'must',
  powerFailuresMidWrite: 'must',
  powerFailuresOfAll: 'must',
  tornWritesCut: 'must',
  recoveries: 'must',
  crashLoops: 'must',
  longOutages: 'must',
  gracefulStops: 'must',
  transfersOrdered: 'must',
  pauses: 'must',
  clockDrifts: 'must',
  clockJumps: 'must',
  diskErrorHalts: 'must',
  syncErrors: 'must',
  writeErrors: 'must',
  noSpace: 'must',
  slowDisks: 'must',
  readsCorrupted: 'must',
  rottenDisks: 'must',
  damageRefused: 'must',
  wipedDisks: 'must',
  wipedRefused: 'must',
  cutsOneWay: 'must',
  cutsSymmetric: 'must',
  isolations: 'must',
  bridges: 'must',
  forks: 'must',
  lateReads: 'must',
  leadersUsurped: 'must',
  oldReleases: 'must',
  cloggedLinks: 'must',
  slowLinks: 'must',
  connectionsBroken: 'must',
  connectsRefused: 'must',
  framesLost: 'must',
  framesRefused: 'must',
  framesDuplicated: 'must',
  framesDelayed: 'must',
  framesReplayed: 'must',
  proposalsAcknowledged: 'must',
  proposalsRejected: 'must',
  proposalsRefused: 'must',
  proposalsOverwritten: 'must',
  proposalsUnknown: 'must',
  localReads: 'must',
  linearizableReads: 'must',
  processesFoundGone: 'must',
  slowDisksNoticed: 'must',
  snapshotsTaken: 'must',
  snapshotsInstalled: 'must',
  snapshotsFailed: 'may',
  snapshotsDamaged: 'may',
  learnersAdded: 'must',
  votersAdded: 'must',
  votersRemoved: 'must',
  votersReplaced: 'must',
  leadersRemoved: 'must',
  cameBackWiped: 'must',
  cameBackOnOldDrive: 'must',
  removedStillRunning: 'must',
  changesRefused: 'must',
  changesCut: 'must',
  endedInJointPhase: 'must',
  newcomersTurnedAway: 'may',
  keysChecked: 'must',
  keysUndecided: 'may',
  livenessWithMinorityDown: 'must',
  isolatedKeptQuiet: 'must',
  deafLeaders: 'must',
} as const satisfies Record<string, 'must' | 'may'>

export type Counter =
  keyof typeof COUNTERS | keyof typeof BROKER_COUNTERS | keyof typeof JOIN_COUNTERS | FeatureCounter | Excuse
export type Counts = Partial<Record<Counter, number>>

export class Coverage {
  readonly counts: Counts = {}

  add(counter: Counter, by = 1): void {
    this.counts[counter] = (this.counts[counter] ?? 0) + by
  }
}

export function addCounts(total: Counts, more: Counts): void {
  for (const [counter, count] of Object.entries(more) as [Counter, number][])
    total[counter] = (total[counter] ?? 0) + count
}

/** Parts of the system that a run has, beside metadata nodes. */
export type Parts = FeatureChoice & { readonly brokers: number | null; readonly joins: boolean }

/** Returns the counters that matter in such runs. Those of a feature that is only drawn are shown, and may stay 0. */
export function countersOf({
  brokers,
  joins,
  forced,
  allowed,
}: Parts): Readonly<Partial<Record<Counter, 'must' | 'may'>>> {
  if (brokers === null) return joins ? JOIN_COUNTERS : COUNTERS
  const isPlain = forced.length === 0
  const shown = allowed.flatMap(name => Object.keys(FEATURES[name].counters).map(counter => [counter, 'may']))
  const plain = Object.entries(BROKER_COUNTERS).map(([counter, need]) => [
    counter,
    allowed.length === 0 ? need : 'may',
  ])
  const needed = forced.flatMap(name => Object.entries(FEATURES[name].counters))
  return Object.fromEntries([...(isPlain ? plain : []), ...shown, ...needed])
}

/** Returns the counters of events that must occur and did not. */
export function missing(counts: Counts, parts: Parts): Counter[] {
  const counters = Object.entries(countersOf(parts)) as [Counter, 'must' | 'may'][]
  return counters.flatMap(([name, need]) => (need === 'must' && (counts[name] ?? 0) === 0 ? [name] : []))
}
