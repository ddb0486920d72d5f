// What a run with storage nodes may have beside plain producers. A seed draws any set of these, as in swarm testing: faults that lose
// records lie between two features.

import { Chance } from '../harness/chance.ts'
import { CLIENT_COUNTERS } from './clients/counters.ts'
import { CLONE_COUNTERS } from './clones/counters.ts'
import { COPY_COUNTERS } from './copies/counters.ts'
import { FLOW_COUNTERS } from './flows/counters.ts'
import { HOST_COUNTERS } from './hosts/counters.ts'
import { KEY_COUNTERS } from './keys/counters.ts'
import { QUEUE_COUNTERS } from './queues/counters.ts'
import { SCHEMA_COUNTERS } from './schemas/counters.ts'
import { SHARE_COUNTERS } from './shares/counters.ts'
import { STEP_COUNTERS } from './steps/counters.ts'
import { SUBSCRIPTION_COUNTERS } from './subscriptions/counters.ts'
import { TIER_COUNTERS } from './tiers/counters.ts'
import { UPGRADE_COUNTERS } from './upgrades/counters.ts'

/** `share`: of the seeds that draw it. `counters`: the events that a batch with it must have. */
export const FEATURES = {
  clients: { share: 0.2, counters: CLIENT_COUNTERS },
  queues: { share: 0.25, counters: QUEUE_COUNTERS },
  copies: { share: 0.2, counters: COPY_COUNTERS },
  schemas: { share: 0.2, counters: SCHEMA_COUNTERS },
  hosts: { share: 0.2, counters: HOST_COUNTERS },
  clones: { share: 0.2, counters: CLONE_COUNTERS },
  tiers: { share: 0.4, counters: TIER_COUNTERS },
  upgrades: { share: 0.25, counters: UPGRADE_COUNTERS },
  flows: { share: 0.3, counters: FLOW_COUNTERS },
  keys: { share: 0.2, counters: KEY_COUNTERS },
  subscriptions: { share: 0.2, counters: SUBSCRIPTION_COUNTERS },
  shares: { share: 0.2, counters: SHARE_COUNTERS },
  steps: { share: 0.2, counters: STEP_COUNTERS },
}

export type Feature = keyof typeof FEATURES
export type FeatureCounter = { [Name in Feature]: keyof (typeof FEATURES)[Name]['counters'] }[Feature]

export const ALL_FEATURES = Object.keys(FEATURES) as Feature[]

/** Each seed has all that are `forced`, and draws among those that are `allowed`. */
export type FeatureChoice = { readonly forced: readonly Feature[]; readonly allowed: readonly Feature[] }

/** Keeps this draw apart from that of the seed's plan. */
const SALT = 0x5eed

export function featuresOf(seed: number, { forced, allowed }: FeatureChoice): Feature[] {
  const chance = new Chance(seed + SALT).fork()
  const drawn = ALL_FEATURES.filter(name => chance.happens(FEATURES[name].share) && allowed.includes(name))
  const wanted = new Set([...forced, ...drawn])
  // Both work on the topics of the groups and the transactions.
  if (wanted.has('shares') || wanted.has('copies')) wanted.add('clients')
  return ALL_FEATURES.filter(name => wanted.has(name))
}

/** Returns each pair once, as `queues+tiers`. `features` are in the order of {@link ALL_FEATURES}. */
export function pairsOf(features: readonly Feature[]): string[] {
  return features.flatMap((one, i) => features.slice(i + 1).map(other => `${one}+${other}`))
}

/** Returns the flags of `npm run simulate` for a choice. */
export function flagsOf({ forced, allowed }: FeatureChoice): string[] {
  const limit = allowed.length === ALL_FEATURES.length ? [] : ['--draw', allowed.join() || 'none']
  return [...forced.map(name => `--${name}`), ...limit]
}
