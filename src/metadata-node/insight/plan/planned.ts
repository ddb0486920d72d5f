import { counted } from 'dmq-wire/base/counted'
import { DmqError } from 'dmq-wire/base/errors'
import { brokersOnHostOf } from '../../../shared/base/hosts.ts'
import type { ReplicasChange } from '../../../shared/metadata/commands/alter-replicas.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { inParts } from '../../controller/in-parts.ts'
import { firstOfEach } from '../../controller/moves/replica-moves.ts'
import type { Intent } from '../../controller/proposer.ts'
import type { TopicRequest } from '../../controller/topics.ts'
import type { Some } from './outcome.ts'

/** An event that may happen, or an action that an operator may take. */
export type Planned =
  | { readonly action: 'lose-broker'; readonly brokerId: number }
  | { readonly action: 'lose-host'; readonly brokerId: number }
  | { readonly action: 'lose-rack'; readonly rack: string }
  | { readonly action: 'drain'; readonly brokerId: number }
  | { readonly action: 'remove-broker'; readonly brokerId: number; readonly force: boolean }
  | { readonly action: 'reassign'; readonly changes: readonly ReplicasChange[] }
  | { readonly action: 'create-topic'; readonly topic: TopicRequest }

/** Returns the commands of a planned event or action. `place` makes the command that creates a topic. Throws if a lost broker or rack is not known. */
export function commandsFor(
  image: Image,
  planned: Planned,
  place: (topic: TopicRequest) => Intent,
): Intent[] {
  switch (planned.action) {
    case 'lose-broker':
    case 'lose-host':
    case 'lose-rack':
      return lostBrokers(image, planned).map(brokerId => loss(image, brokerId))
    case 'drain':
      return [{ type: 'DrainBrokerCommand', brokerId: planned.brokerId, mode: 'DRAIN' }]
    case 'remove-broker':
      return [{ type: 'UnregisterBrokerCommand', brokerId: planned.brokerId, force: planned.force }]
    case 'reassign':
      return inParts(firstOfEach(planned.changes)).map(changes => ({
        type: 'AlterReplicasCommand',
        cause: 'MANUAL',
        changes,
      }))
    case 'create-topic':
      return [place(planned.topic)]
  }
}

/** Says which planned losses have happened already, for people. */
export function notesOn(image: Image, planned: Planned): string[] {
  return lostBrokers(image, planned)
    .flatMap(brokerId => image.broker(brokerId) ?? [])
    .filter(({ status }) => status === 'OFFLINE')
    .map(
      ({ brokerId, statusReason }) =>
        `broker ${brokerId} is OFFLINE already (${statusReason}): what its loss means has happened, so it would change nothing more`,
    )
}

/** Says which moves would not be done, for people. */
export function notesOnMoves({ count, first }: Some<string>): string[] {
  if (count === 0) return []
  const more = count > first.length ? ` and ${count - first.length} more` : ''
  return [
    `${counted(count, 'move')} would not be done as things are, for brokers that are to hold a replica or to lead are away: ${first.join(', ')}${more}`,
  ]
}

function lostBrokers(image: Image, planned: Planned): number[] {
  if (planned.action === 'lose-broker') return [planned.brokerId]
  if (planned.action === 'lose-host') return brokersOfHost(image, planned.brokerId)
  return planned.action === 'lose-rack' ? brokersOf(image, planned.rack) : []
}

function loss(image: Image, brokerId: number): Intent {
  const broker = image.broker(brokerId)
  if (broker === undefined) throw new DmqError('UNKNOWN_BROKER', `broker ${brokerId} is not registered`)
  const { brokerEpoch } = broker
  return {
    type: 'UpdateBrokerStatusCommand',
    brokerId,
    brokerEpoch,
    status: 'OFFLINE',
    reason: 'planned loss',
  }
}

/** A host keeps its id when its first broker is removed. */
function brokersOfHost(image: Image, brokerId: number): number[] {
  const there = brokersOnHostOf(image.brokers(), image.broker(brokerId) ?? { brokerId })
  if (there.length === 0) throw new DmqError('UNKNOWN_BROKER', `broker ${brokerId} is not registered`)
  return there.map(broker => broker.brokerId)
}

function brokersOf(image: Image, rack: string): number[] {
  const brokers = image.brokers()
  const there = brokers.filter(broker => broker.rack === rack).map(({ brokerId }) => brokerId)
  if (there.length > 0) return there
  const racks = [...new Set(brokers.flatMap(broker => broker.rack ?? []))].sort()
  const known =
    racks.length === 0
      ? 'no broker names its rack'
      : `the racks are ${racks.map(each => JSON.stringify(each)).join(', ')}`
  throw new DmqError('UNKNOWN_RACK', `no broker is in rack ${JSON.stringify(rack)}: ${known}`, { racks })
}
