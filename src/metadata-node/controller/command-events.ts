import type { LogEvent } from '../../shared/base/log-events.ts'
import type { BrokerStatus } from '../../shared/metadata/broker.ts'
import { type Change, changedCount } from '../../shared/metadata/change.ts'
import type { Command } from '../../shared/metadata/command.ts'
import type { RegisterBrokerCommand } from '../../shared/metadata/commands/register-broker.ts'
import type { Image } from '../../shared/metadata/image.ts'

/** Name and fields under which the log tells what a command did. The sentence is that of the history. */
export type CommandEvent = {
  readonly name: LogEvent
  readonly fields: object
  /** Left out of the log, unless somebody wants all of it. */
  readonly isDetail?: true
}

/** Null: the log tells nothing of it. `image` has the changes already. */
export function commandEvent(
  image: Image,
  command: Command,
  changes: readonly Change[],
): CommandEvent | null {
  switch (command.type) {
    case 'RegisterBrokerCommand':
      return registration(image, command)
    case 'UpdateBrokerStatusCommand': {
      const { brokerId, status, reason } = command
      const fields = { brokerId, status, reason, partitionsMoved: changedCount(changes) }
      return { name: statusEvent(status), fields }
    }
    case 'DrainBrokerCommand':
      return { name: 'broker.drain', fields: { brokerId: command.brokerId, mode: command.mode } }
    case 'NoteRefillCommand':
      return { name: 'broker.refilled', fields: { brokerId: command.brokerId } }
    case 'NoteWriteFaultCommand': {
      const { brokerId, fault } = command
      return { name: fault === null ? 'broker.writes' : 'broker.cannotWrite', fields: { brokerId, ...fault } }
    }
    case 'UnregisterBrokerCommand':
      return { name: 'broker.unregistered', fields: { brokerId: command.brokerId } }
    case 'ElectLeadersCommand':
      return {
        name: 'topic.leaders',
        fields: { electionType: command.electionType, partitions: changedCount(changes) },
      }
    case 'AlterReplicasCommand':
      return {
        name: 'topic.replicas',
        fields: { cause: command.cause, partitions: changedCount(changes) },
      }
    case 'UpdateISRCommand':
      return { name: 'topic.isr', fields: { leader: command.brokerId, partitions: changedCount(changes) } }
    case 'CreateTopicCommand': {
      const { topicName: topic, assignments } = command
      const size = { partitions: assignments.length, replicationFactor: assignments[0]?.length ?? 0 }
      return { name: 'topic.created', fields: { topic, ...size } }
    }
    case 'DeleteTopicCommand':
      return { name: 'topic.deleted', fields: { topic: command.topicName } }
    case 'UpdateTopicConfigCommand':
    case 'CreatePartitionsCommand':
      return { name: 'topic.changed', fields: { topic: command.topicName }, isDetail: true }
    case 'UpdateFeaturesCommand':
      return { name: 'features.raised', fields: { levels: command.levels } }
    case 'RebalanceCommand':
      return { name: 'topic.rebalance', fields: { wanted: command.wanted } }
    case 'ChangeClusterConfigCommand':
      return { name: 'config.changed', fields: { config: command.config } }
    case 'ChangeOwnConfigCommand':
      return { name: 'config.changed', fields: { [command.kind]: command.name, config: command.config } }
    case 'ChangeUserCommand':
    case 'ChangeAclsCommand':
    case 'ChangeRevocationsCommand':
    case 'SetSecurityModeCommand':
      return { name: 'security.changed', fields: { who: command.who ?? null } }
    case 'ChangeQuotaCommand': {
      const { type: _, time: __, ...quota } = command
      return { name: 'quota.changed', fields: quota }
    }
    case 'ThrottleMovesCommand': {
      const { type: _, time: __, ...limits } = command
      return { name: 'topic.throttle', fields: limits }
    }
    default:
      return null
  }
}

/** Name of the event that a broker has come to a status, such as `broker.offline`. */
export function statusEvent(status: string): LogEvent {
  return `broker.${status.toLowerCase() as Lowercase<BrokerStatus | 'UNREACHABLE'>}`
}

/** A process whose epoch is of before this version has only amended what it said of itself. */
function registration(image: Image, command: RegisterBrokerCommand): CommandEvent {
  const { brokerId, host, port, incarnationId, pairedMetadataServiceId } = command
  const brokerEpoch = image.broker(brokerId)?.brokerEpoch ?? 0
  // A plain client, which has no incarnation id, repeats its registration as a sign of life.
  if (incarnationId !== null && brokerEpoch < image.version)
    return { name: 'broker.amended', fields: { brokerId, brokerEpoch, pairedMetadataServiceId } }
  return { name: 'broker.registered', fields: { brokerId, host, port, brokerEpoch } }
}
