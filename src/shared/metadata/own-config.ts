import { BROKER_CONFIG, type ClusterConfig } from './cluster-config.ts'
import type { ClusterRow } from './cluster-row.ts'
import { type ConfigOwner, ownConfigOf } from './config-owners.ts'
import { type Checked, type ConfigRule, checkedValue } from './config-rule.ts'
import { FEATURES, GROUP_BOUNDS_CAN_BE_SET } from './features.ts'
import {
  boundedRule,
  boundsHint,
  HEARTBEAT_RULE,
  SESSION_RULE,
  type Timing,
  timingOf,
} from './group-timing.ts'
import { SHARE_CONFIG } from './share-config.ts'

export const GROUP_SESSION = 'consumer.session.timeout.ms'
export const GROUP_HEARTBEAT = 'consumer.heartbeat.interval.ms'

/** Configs of a group whose partitions the coordinator assigns (KIP-848), in the ranges that Kafka allows by default, and of a share group. */
export const GROUP_CONFIG: Readonly<Record<string, ConfigRule>> = {
  [GROUP_HEARTBEAT]: HEARTBEAT_RULE,
  [GROUP_SESSION]: SESSION_RULE,
  ...SHARE_CONFIG,
}

const RULES = { broker: BROKER_CONFIG, group: GROUP_CONFIG }

/** Returns the session and the heartbeat interval that are in force for the members of a group. */
export function groupTimingOf(
  cluster: ClusterRow,
  kind: 'consumer' | 'share',
  name: string,
  usualHeartbeatMs?: number,
): Timing {
  return timingOf(kind, cluster.config, ownConfigOf(cluster, { kind: 'group', name }), usualHeartbeatMs)
}

/** Returns the configs that are set at one broker: its own, and for the others those of all brokers. */
export function configAtBroker(cluster: ClusterRow, brokerId: number): ClusterConfig | undefined {
  const own = cluster.ownConfigs && ownConfigOf(cluster, { kind: 'broker', name: `${brokerId}` })
  return own === undefined ? cluster.config : { ...cluster.config, ...own }
}

/**
 * Returns the value as it is stored, or what is wrong with it. Null stays null: the config is set no more.
 * `ofAll`: the configs of all brokers, which bound some of a group's.
 */
export function checkOwnConfig(
  kind: ConfigOwner['kind'],
  name: string,
  value: string | null,
  level: number = FEATURES['metadata.version'].max,
  ofAll: ClusterConfig = {},
): Checked | { readonly value: null } {
  if (!Object.hasOwn(RULES[kind], name))
    return {
      fault: `${JSON.stringify(name)} cannot be set for one ${kind}; what can is ${Object.keys(RULES[kind]).sort().join(', ')}`,
    }
  const { since = 1 } = RULES[kind][name]!
  if (since > level)
    return { fault: `${name} is taken from metadata.version ${since} on (dmq features upgrade)` }
  if (value === null) return { value }
  const checked = checkedValue(name, value, boundedRule(name, RULES[kind][name]!, ofAll), level)
  return 'fault' in checked && level >= GROUP_BOUNDS_CAN_BE_SET
    ? { fault: checked.fault + boundsHint(name) }
    : checked
}
