import { counted } from 'dmq-wire/base/counted'
import { replicasOnOneHost } from '../../../shared/base/hosts.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { Intent } from '../../controller/proposer.ts'

const NAMED_MAX = 5

type Placed = { readonly name: string; readonly replicas: readonly number[] }

/** Says which partitions an operator's own replica lists would give several replicas on one host. */
export function notesOnSharedHosts(image: Image, commands: readonly Intent[]): string[] {
  if (image.brokers().every(({ hostId }) => hostId === undefined)) return []
  const names = commands
    .flatMap(placedBy)
    .filter(({ replicas }) => replicasOnOneHost(replicas, brokerId => image.broker(brokerId)).length > 0)
    .map(({ name }) => name)
  if (names.length === 0) return []
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : ''
  return [
    `${counted(names.length, 'partition')} would have several replicas on one host, which are lost together: ${names.slice(0, NAMED_MAX).join(', ')}${more}`,
  ]
}

function placedBy(command: Intent): Placed[] {
  if (command.type === 'CreateTopicCommand')
    return command.assignments.map((replicas, partition) => ({
      name: `${command.topicName}-${partition}`,
      replicas,
    }))
  if (command.type !== 'AlterReplicasCommand') return []
  return command.changes.map(({ topic, partition, replicas }) => ({
    name: `${topic}-${partition}`,
    replicas: replicas ?? [],
  }))
}
