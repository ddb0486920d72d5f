/**
 * Features: behaviour that all nodes of a cluster have agreed on. A release supports a range of levels of each feature. The
 * level in force is in the image, so that nodes of two releases apply every command alike while a cluster is upgraded. An
 * operator raises it when every node supports the new one. It never goes down.
 *
 * | `metadata.version` | what is new |
 * |---|---|
 * | 1 | everything before there were levels |
 * | 2 | a rebalance that was asked for is kept in the image, and outlives the controller |
 * | 3 | changes of ISRs and moves of the controller say which topic they mean, and which state of it they were decided on |
 * | 4 | moves that an operator asks for wait for their turn in the image; how many go on at a time is kept there |
 * | 5 | a move under way can be given other brokers: by an operator, and by the controller where it could not end |
 * | 6 | storage nodes accept records; blocks of producer ids are given out |
 * | 7 | `dmq recover` raises all leader epochs |
 * | 8 | topics take all configs that Kafka's take |
 * | 9 | clients have quotas |
 * | 10 | clients are told to use `transaction.version` 2: every storage node serves it |
 * | 11 | moves have a limit in bytes per second |
 * | 12 | a broker that has lost records of some partitions leaves only the ISRs of these |
 * | 13 | configs can be set for all brokers; the length of a broker's journal is kept when it goes; a broker that comes back with an empty disk does not lead because it led last; unclean elections take the longest log |
 * | 14 | after `dmq recover`, partitions have no leader until all their replicas have told how far their logs go; consumer groups have a largest size |
 * | 15 | an operator cannot cancel or replace a move if that takes the ISR below its minimum |
 * | 16 | nor can the controller, or the removal of a broker; a missing disk is remembered, and known when it returns; a late registration is refused; topics take every config value that Kafka takes; compaction keeps the last batches of live producers; groups and single brokers have configs, and `min.insync.replicas` has a default for the cluster; a broker that cannot write gives its leaderships away; there are users, ACLs and a security mode |
 * | 17 | deleted and disabled users and revoked certificates are shut out; a user has two secrets during a rotation; single sign-on makes tokens; there is an audit log; there is a schema registry, and topics can validate schema ids; there are share groups and schedules; a topic can leave its compressed batches unchecked; `min.insync.replicas` of 2 is a default, and no config that new topics store; configs keep the order of their lists and the spelling of their ratios; brokers can share a host; voters join, and replace a lost disk, by themselves |
 * | 18 | producer ids count from the time, so that no two clusters give out the same; write tickets name their topic; storage nodes refuse pushes that do not name their process; a late acceptance finishes its job; queues have limits, unique and repeating jobs, and single jobs can be removed; topics can keep their old records in a bucket |
 * | 19 | a cluster is tied to its bucket; a clone keeps the tiers of its snapshot, and has a folder of its own; records that the bucket has lost are uploaded again; a recovered partition waits for its longest log through moves; the time of a rate may have nine digits; cron patterns take `#` and `?`; a schedule delivers each job once, and its own records name their kind and version; a retried dead job takes its id again; repeating jobs can be paused, and queues on one topic may give theirs the same name; the limits of a queue can be pinned, and are shared out among its partitions; the jobs of one state can be purged; a job can be locked before its record is committed; jobs can be tracked; the sessions and heartbeats of groups have defaults and bounds that can be set |
 * | 20 | in a clone, topics that allow unclean elections wait for their longest log too; what share consumers accept is stored; a result may be as large as a job, and has a record of its own; queues can be direct |
 * | 21 | a config says whether a queue is BullMQ's; a job whose result cannot be stored completes, and says why |
 * | 22 | a new topic can have replicas on hosts that are down; retention counts from a record's arrival; deletions are recorded for backups; a queue of BullMQ knows its `db`; cron patterns may have seconds; a queue keeps all its jobs in its own log, and reads its topic with a cursor; the queues of older releases are marked for their migration |
 */

import { DmqError } from 'dmq-wire/base/errors'

export const FEATURES = {
  'metadata.version': { min: 1, max: 22 },
} as const satisfies Record<string, FeatureRange>

export type FeatureRange = { readonly min: number; readonly max: number }
export type FeatureName = keyof typeof FEATURES
export type FeatureLevels = Readonly<Record<string, number>>

/**
 * The level of the last release. Below it, metadata nodes replay their log, elect and register brokers, and storage nodes
 * serve nothing. So only what changes the metadata has to know the levels before it.
 */
export const SERVED_FROM = 21

/** Each number is the first level of `metadata.version` at which this holds. */
export const REBALANCE_IS_KEPT = 2
export const CHANGES_SAY_WHAT_THEY_MEAN = 3
export const MOVES_WAIT_THEIR_TURN = 4
export const MOVES_ARE_REDIRECTED = 5
export const LEADERS_SEE_FETCHES = 5
export const RECORDS_ARE_HELD = 6
export const PRODUCER_IDS_ARE_GIVEN = 6
export const LEADER_EPOCHS_LEAP = 7
export const TOPICS_TAKE_ALL_CONFIGS = 8
export const CLIENTS_HAVE_QUOTAS = 9
export const TRANSACTIONS_HAVE_EPOCHS = 10
export const MOVES_HAVE_A_RATE = 11
export const DAMAGE_IS_PER_PARTITION = 12
export const BROKERS_SHARE_CONFIGS = 13
export const JOURNAL_LENGTHS_ARE_KEPT = 13
export const LOST_LEADERS_ARE_FORGOTTEN = 13
export const ELECTIONS_NAME_LEADERS = 13
export const RECOVERY_ASKS_REPLICAS = 14
export const GROUPS_HAVE_A_SIZE = 14
export const MOVES_KEEP_COPIES = 15
export const ALL_MOVES_KEEP_COPIES = 16
export const MISSING_DISKS_ARE_KEPT = 16
export const TOPICS_TAKE_KAFKAS_VALUES = 16
export const CONFIGS_HAVE_OWNERS = 16
export const FULL_DISKS_YIELD = 16
export const CALLERS_ARE_KNOWN = 16
export const BATCH_CHECK_IS_OPTIONAL = 17
export const MIN_ISR_IS_A_DEFAULT = 17
export const CONFIGS_STAY_AS_GIVEN = 17
export const ACCESS_CAN_BE_REVOKED = 17
export const SINGLE_SIGN_ON = 17
export const NETWORKS_ARE_MATCHED = 17
export const KEYS_AND_TICKETS_HAVE_OWNERS = 17
export const EVENTS_ARE_AUDITED = 17
export const SCHEMAS_ARE_REGISTERED = 17
export const TOPICS_ARE_QUEUES = 17
export const BROKERS_SHARE_HOSTS = 17
export const VOTERS_JOIN_BY_THEMSELVES = 17
export const PRODUCER_IDS_ARE_UNIQUE = 18
export const SCHEDULES_KEEP_STATE = 18
export const SHARE_GROUPS_HAVE_DEFAULTS = 18
export const QUEUES_HAVE_LIMITS = 18
export const TOPICS_HAVE_TIERS = 18
export const BUCKETS_ARE_TIED = 19
export const CLONES_KEEP_THEIR_TIERS = 19
export const RECOVERIES_OUTLAST_MOVES = 19
export const RATES_TAKE_LONG_NUMBERS = 19
export const LIMITS_CAN_BE_PINNED = 19
export const LIMITS_ARE_SHARED_OUT = 19
export const JOBS_ARE_TRACKED = 19
export const GROUP_BOUNDS_CAN_BE_SET = 19
export const CLONES_ELECT_NOBODY_UNCLEANLY = 20
export const OWN_CONFIGS_ARE_HASHED_APART = 20
export const QUEUES_CAN_BE_DIRECT = 20
export const JOBS_HAVE_CHILDREN = 20
export const QUEUES_CAN_BE_FAIR = 20
export const BULLMQ_QUEUES_ARE_MARKED = 21
export const LEADERS_SELECT_JOBS = 21
export const DEAD_JOBS_CAN_BE_USUAL = 21
export const ABSENT_HOSTS_GET_REPLICAS = 22
export const RETENTION_COUNTS_ARRIVAL = 22
export const DELETIONS_ARE_RECORDED = 22
export const QUEUES_KNOW_THEIR_DATABASE = 22
export const CRON_HAS_SECONDS = 22
export const QUEUES_SUBSCRIBE = 22
export const DEAD_JOBS_ARE_ROWS = 22
export const REBALANCES_KEEP_THEIR_PLAN = 22

/** Commands that not every release knows, and the level of `metadata.version` from which on they may be in the log. */
export const LEVELS_OF_COMMANDS: Readonly<Record<string, number>> = {
  AllocateProducerIdsCommand: PRODUCER_IDS_ARE_GIVEN,
  ChangeClusterConfigCommand: BROKERS_SHARE_CONFIGS,
  ChangeOwnConfigCommand: CONFIGS_HAVE_OWNERS,
  ChangeQuotaCommand: CLIENTS_HAVE_QUOTAS,
  ChangeAclsCommand: CALLERS_ARE_KNOWN,
  ChangeRevocationsCommand: ACCESS_CAN_BE_REVOKED,
  ChangeTokensCommand: CALLERS_ARE_KNOWN,
  ChangeTiersCommand: TOPICS_HAVE_TIERS,
  CommitTierCommand: TOPICS_HAVE_TIERS,
  ChangeUserCommand: CALLERS_ARE_KNOWN,
  SetSecurityModeCommand: CALLERS_ARE_KNOWN,
  NoteDeletionCommand: DELETIONS_ARE_RECORDED,
  NoteRefillCommand: MISSING_DISKS_ARE_KEPT,
  NoteWriteFaultCommand: FULL_DISKS_YIELD,
  RaiseLeaderEpochsCommand: LEADER_EPOCHS_LEAP,
  RebalanceCommand: REBALANCE_IS_KEPT,
  ThrottleMovesCommand: MOVES_WAIT_THEIR_TURN,
}

/** Levels in force until somebody raises them. */
export const FIRST_LEVELS: FeatureLevels = { 'metadata.version': FEATURES['metadata.version'].min }

/** Returns undefined for a feature that this release does not know. */
export function supportedRange(name: string): FeatureRange | undefined {
  return Object.hasOwn(FEATURES, name) ? FEATURES[name as FeatureName] : undefined
}

/** Returns whether this release supports all these levels. Malformed levels count as supported. */
export function supportsAll(levels: unknown): boolean {
  if (typeof levels !== 'object' || levels === null) return true
  return Object.entries(levels).every(([name, level]) => {
    const range = supportedRange(name)
    return range === undefined ? typeof level !== 'number' : !(level > range.max)
  })
}

type WithLevels = { readonly features: FeatureLevels }

/** Returns the level of `metadata.version` that is in force. */
export function levelOf({ features }: WithLevels): number {
  return features['metadata.version']!
}

/** True if all nodes of a cluster have what came with this level of `metadata.version`. */
export function supports(cluster: WithLevels, level: number): boolean {
  return levelOf(cluster) >= level
}

/** Returns why storage nodes serve nothing at the level in force, and the remedy; null: they serve. */
export function whyBelowFloor(cluster: WithLevels): string | null {
  if (supports(cluster, SERVED_FROM)) return null
  return `metadata.version is ${levelOf(cluster)}, and storage nodes of this release serve from ${SERVED_FROM} on. Start all nodes with this release, then run: dmq features upgrade`
}

/** Refuses a request that needs a higher level. `what` ends with its verb: "unique jobs need". */
export function requireSupport(cluster: WithLevels, level: number, what: string): void {
  if (!supports(cluster, level))
    throw new DmqError('INVALID_REQUEST', `${what} metadata.version ${level}. Run: dmq features upgrade`)
}
