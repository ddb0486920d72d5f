import { DmqError } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { HeartbeatAnswer, HeartbeatBody } from '../../../shared/protocol/rest/schemas.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { originOf } from '../origin.ts'

export const handleHeartbeat = metadataEndpoint(routes.heartbeat, (context, { params, body }) => {
  if (body.brokerId !== params.brokerId)
    throw new DmqError(
      'INVALID_REQUEST',
      `the path names broker ${params.brokerId}, the body broker ${body.brokerId}`,
    )
  return heard(context, body)
})

/** Fields of a heartbeat. Those that older forms lack may be undefined. */
type Said = Omit<HeartbeatBody, 'timestamp' | 'brokerEpoch'> & {
  readonly timestamp?: number | undefined
  readonly brokerEpoch?: number | undefined
}

/** Takes the heartbeat of a storage node, in whichever form it came. */
export async function heard(context: Context, said: Said): Promise<HeartbeatAnswer> {
  const { brokerId, recoveryEpoch, stateHash, timestamp } = said
  // Versions from before a recovery say nothing about the metadata after it.
  const isOurs = recoveryEpoch === undefined || recoveryEpoch === originOf(context).recoveryEpoch
  const metadataVersion = isOurs ? said.metadataVersion : 0
  const { controller } = context
  const { broker, mayStop } = await controller.heartbeats.of(async () =>
    controller.duties.brokers.heartbeat(brokerId, { ...said, metadataVersion }),
  )

  const { publisher, clocks, isrs } = controller.duties
  if (timestamp !== undefined) clocks.heard('storage node', brokerId, timestamp)
  if (!isOurs) publisher.reportedOther(brokerId)
  const agrees = !isOurs || publisher.reported(brokerId, metadataVersion, stateHash)

  const { version } = context.metadata.image
  const behind = metadataVersion < version ? ['PULL_METADATA'] : []
  return {
    ack: true,
    currentVersion: version,
    controllerTerm: context.consensus.leadership.term,
    timestamp: context.clock.epoch(),
    brokerStatus: broker.status,
    instructions: [...(mayStop ? ['SHUT_DOWN'] : []), ...(agrees ? behind : ['PULL_SNAPSHOT'])],
    expandIsr: isrs.hintsFor(brokerId),
    ...(broker.incarnationId !== null && { metadataNodes: context.processes() }),
  }
}
