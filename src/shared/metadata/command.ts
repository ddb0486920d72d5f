import { unreachable } from '../base/assert.ts'
import { withoutVerifiers } from '../security/user.ts'
import * as allocateProducerIds from './commands/allocate-producer-ids.ts'
import * as alterReplicas from './commands/alter-replicas.ts'
import * as changeAcls from './commands/change-acls.ts'
import * as changeClusterConfig from './commands/change-cluster-config.ts'
import * as changeOwnConfig from './commands/change-own-config.ts'
import * as changeQuota from './commands/change-quota.ts'
import * as changeRevocations from './commands/change-revocations.ts'
import * as changeTiers from './commands/change-tiers.ts'
import * as changeTokens from './commands/change-tokens.ts'
import * as changeUser from './commands/change-user.ts'
import * as commitTier from './commands/commit-tier.ts'
import * as createPartitions from './commands/create-partitions.ts'
import * as createTopic from './commands/create-topic.ts'
import * as deleteTopic from './commands/delete-topic.ts'
import * as drainBroker from './commands/drain-broker.ts'
import * as electLeaders from './commands/elect-leaders.ts'
import * as noteDeletion from './commands/note-deletion.ts'
import * as noteRefill from './commands/note-refill.ts'
import * as noteRejection from './commands/note-rejection.ts'
import * as noteWriteFault from './commands/note-write-fault.ts'
import * as raiseLeaderEpochs from './commands/raise-leader-epochs.ts'
import * as rebalance from './commands/rebalance.ts'
import * as registerBroker from './commands/register-broker.ts'
import * as setSecurityMode from './commands/set-security-mode.ts'
import * as throttleMoves from './commands/throttle-moves.ts'
import * as unregisterBroker from './commands/unregister-broker.ts'
import * as updateBrokerStatus from './commands/update-broker-status.ts'
import * as updateFeatures from './commands/update-features.ts'
import * as updateISR from './commands/update-isr.ts'
import * as updateTopicConfig from './commands/update-topic-config.ts'
import { type Decision, type Moment, type Rejection, reject } from './decision.ts'
import {
  ACCESS_CAN_BE_REVOKED,
  BUCKETS_ARE_TIED,
  CLONES_ELECT_NOBODY_UNCLEANLY,
  CLONES_KEEP_THEIR_TIERS,
  DAMAGE_IS_PER_PARTITION,
  LEVELS_OF_COMMANDS,
  levelOf,
  MISSING_DISKS_ARE_KEPT,
  MOVES_HAVE_A_RATE,
  RECOVERY_ASKS_REPLICAS,
  SINGLE_SIGN_ON,
  supportsAll,
} from './features.ts'
import type { Idempotency } from './idempotency.ts'
import type { Image } from './image.ts'

/**
 * A command is one intent. It carries the leader's time and everything that chance decided (topic ids, replica lists).
 * It never carries leaders, ISRs or epochs: they are computed when it is applied.
 */
export type Command = (
  | allocateProducerIds.AllocateProducerIdsCommand
  | changeClusterConfig.ChangeClusterConfigCommand
  | changeOwnConfig.ChangeOwnConfigCommand
  | changeQuota.ChangeQuotaCommand
  | changeAcls.ChangeAclsCommand
  | changeRevocations.ChangeRevocationsCommand
  | changeTokens.ChangeTokensCommand
  | changeUser.ChangeUserCommand
  | setSecurityMode.SetSecurityModeCommand
  | changeTiers.ChangeTiersCommand
  | commitTier.CommitTierCommand
  | createPartitions.CreatePartitionsCommand
  | createTopic.CreateTopicCommand
  | deleteTopic.DeleteTopicCommand
  | alterReplicas.AlterReplicasCommand
  | drainBroker.DrainBrokerCommand
  | electLeaders.ElectLeadersCommand
  | noteDeletion.NoteDeletionCommand
  | noteRefill.NoteRefillCommand
  | noteRejection.NoteRejectionCommand
  | noteWriteFault.NoteWriteFaultCommand
  | raiseLeaderEpochs.RaiseLeaderEpochsCommand
  | rebalance.RebalanceCommand
  | registerBroker.RegisterBrokerCommand
  | throttleMoves.ThrottleMovesCommand
  | unregisterBroker.UnregisterBrokerCommand
  | updateBrokerStatus.UpdateBrokerStatusCommand
  | updateFeatures.UpdateFeaturesCommand
  | updateISR.UpdateISRCommand
  | updateTopicConfig.UpdateTopicConfigCommand
) & {
  readonly idempotency?: Idempotency
  /** Cause of the command, for the history alone: an operation such as `POST /topics`, or a duty of the controller. */
  readonly by?: string
  /** The principal that asked for it, for the history alone. Absent: nobody who had logged in. */
  readonly who?: string
}

export type CommandType = Command['type']

export const COMMAND_TYPES: readonly CommandType[] = [
  'AllocateProducerIdsCommand',
  'ChangeClusterConfigCommand',
  'ChangeOwnConfigCommand',
  'ChangeQuotaCommand',
  'ChangeAclsCommand',
  'ChangeRevocationsCommand',
  'ChangeTokensCommand',
  'ChangeUserCommand',
  'SetSecurityModeCommand',
  'ChangeTiersCommand',
  'CommitTierCommand',
  'CreatePartitionsCommand',
  'CreateTopicCommand',
  'DeleteTopicCommand',
  'AlterReplicasCommand',
  'DrainBrokerCommand',
  'ElectLeadersCommand',
  'NoteDeletionCommand',
  'NoteRefillCommand',
  'NoteRejectionCommand',
  'NoteWriteFaultCommand',
  'RaiseLeaderEpochsCommand',
  'RebalanceCommand',
  'RegisterBrokerCommand',
  'ThrottleMovesCommand',
  'UnregisterBrokerCommand',
  'UpdateBrokerStatusCommand',
  'UpdateFeaturesCommand',
  'UpdateISRCommand',
  'UpdateTopicConfigCommand',
]

export function decide(image: Image, command: Command, moment: Moment): Decision {
  return beforeItsLevel(image, command) ?? decideInForce(image, command, moment)
}

/** Refuses a command that would end nodes of older releases, until `metadata.version` allows it. Null: it is allowed. */
export function beforeItsLevel({ cluster }: Image, command: Pick<Command, 'type'>): Rejection | null {
  const least = leastLevel(command)
  const level = levelOf(cluster)
  if (level >= least) return null
  return reject(
    'FEATURE_UPDATE_FAILED',
    `this is possible from metadata.version ${least} on, it is ${level}: raise it when every node runs a release that supports it`,
  )
}

function leastLevel(command: Pick<Command, 'type'>): number {
  if ('allWait' in command) return CLONES_ELECT_NOBODY_UNCLEANLY
  if ('tiesTo' in command || 'movesTo' in command) return BUCKETS_ARE_TIED
  if ('goesForward' in command || 'deletesNewer' in command || 'isExtension' in command)
    return CLONES_KEEP_THEIR_TIERS
  if ('allows' in command || 'rotation' in command) return ACCESS_CAN_BE_REVOKED
  if ('issuerRoles' in command) return SINGLE_SIGN_ON
  if ('moveBytesPerSecond' in command) return MOVES_HAVE_A_RATE
  if ('replacesEpoch' in command || 'lastJournalFrames' in command) return MISSING_DISKS_ARE_KEPT
  if ('damaged' in command) return DAMAGE_IS_PER_PARTITION
  if ('firstEpoch' in command) return RECOVERY_ASKS_REPLICAS
  return LEVELS_OF_COMMANDS[command.type] ?? 1
}

function decideInForce(image: Image, command: Command, moment: Moment): Decision {
  switch (command.type) {
    case 'AllocateProducerIdsCommand':
      return allocateProducerIds.decide(image, command)
    case 'ChangeClusterConfigCommand':
      return changeClusterConfig.decide(image, command, moment)
    case 'ChangeOwnConfigCommand':
      return changeOwnConfig.decide(image, command)
    case 'ChangeQuotaCommand':
      return changeQuota.decide(image, command)
    case 'ChangeAclsCommand':
      return changeAcls.decide(image, command)
    case 'ChangeRevocationsCommand':
      return changeRevocations.decide(image, command)
    case 'ChangeTokensCommand':
      return changeTokens.decide(image, command, moment)
    case 'ChangeUserCommand':
      return changeUser.decide(image, command, moment)
    case 'SetSecurityModeCommand':
      return setSecurityMode.decide(image, command, moment)
    case 'ChangeTiersCommand':
      return changeTiers.decide(image, command, moment)
    case 'CommitTierCommand':
      return commitTier.decide(image, command)
    case 'CreatePartitionsCommand':
      return createPartitions.decide(image, command, moment)
    case 'CreateTopicCommand':
      return createTopic.decide(image, command, moment)
    case 'DeleteTopicCommand':
      return deleteTopic.decide(image, command, moment)
    case 'AlterReplicasCommand':
      return alterReplicas.decide(image, command, moment)
    case 'DrainBrokerCommand':
      return drainBroker.decide(image, command, moment)
    case 'ElectLeadersCommand':
      return electLeaders.decide(image, command, moment)
    case 'NoteDeletionCommand':
      return noteDeletion.decide(image, command)
    case 'NoteRefillCommand':
      return noteRefill.decide(image, command, moment)
    case 'NoteRejectionCommand':
      return noteRejection.decide(command)
    case 'NoteWriteFaultCommand':
      return noteWriteFault.decide(image, command, moment)
    case 'RaiseLeaderEpochsCommand':
      return raiseLeaderEpochs.decide(image, command, moment)
    case 'RebalanceCommand':
      return rebalance.decide(image, command, moment)
    case 'RegisterBrokerCommand':
      return registerBroker.decide(image, command, moment)
    case 'ThrottleMovesCommand':
      return throttleMoves.decide(image, command)
    case 'UnregisterBrokerCommand':
      return unregisterBroker.decide(image, command, moment)
    case 'UpdateBrokerStatusCommand':
      return updateBrokerStatus.decide(image, command, moment)
    case 'UpdateFeaturesCommand':
      return updateFeatures.decide(image, command, moment)
    case 'UpdateISRCommand':
      return updateISR.decide(image, command, moment)
    case 'UpdateTopicConfigCommand':
      return updateTopicConfig.decide(image, command, moment)
    default:
      return unreachable(command)
  }
}

/** Returns the body of a command in the log: JSON, without the type, which the entry names. */
export function encodeCommand({ type: _type, ...body }: Command): string {
  return JSON.stringify(body)
}

/** Returns null for a type, or a level of a feature, that this release does not know. Throws on a body that is not JSON. */
export function decodeCommand(type: string, data: string): Command | null {
  if (!(COMMAND_TYPES as readonly string[]).includes(type)) return null
  const command = { ...(JSON.parse(data) as object), type } as Command
  return command.type === 'UpdateFeaturesCommand' && !supportsAll(command.levels) ? null : command
}

/** True if the body of such a command may have verifiers. */
export function hasVerifiers(type: string): boolean {
  return type === 'ChangeUserCommand' || type === 'ChangeTokensCommand'
}

/** Returns the body of a command as those may see it who are no nodes. Replayed, it leads to the same state hash. */
export function forOutsiders(type: string, data: string): string {
  return hasVerifiers(type) ? JSON.stringify(withoutVerifiers(JSON.parse(data))) : data
}
