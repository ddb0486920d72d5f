import { DmqError } from 'dmq-wire/base/errors'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { ServiceHeartbeatBody } from '../../../shared/protocol/rest/sync-schemas.ts'
import { isOfCluster, requireProof } from '../../../shared/rest/rights/key-proof.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { serviceHeartbeatOfStorage } from './storage-heartbeats.ts'

export const handleServiceHeartbeat = metadataEndpoint(routes.serviceHeartbeat, async (context, call) => {
  const { body } = call
  if (body.serviceType === 'STORAGE') return serviceHeartbeatOfStorage(context, body)
  // Comes before the check of the proof: a right one that was made at another time shows that a clock is off, and is refused.
  if (isOfCluster(call, context)) clockHeard(context, body)
  // A report of a metadata node that disagrees is logged loudly: not every client may send one.
  requireProof(call, context)
  return ofMetadata(context, body)
})

function clockHeard({ controller }: Context, { serviceId, timestamp }: ServiceHeartbeatBody): void {
  if (timestamp !== undefined) controller.dutiesOrNull?.clocks.heard('metadata node', serviceId, timestamp)
}

function ofMetadata(
  context: Context,
  { serviceId, metadataVersion = 0, stateHash, strangers }: ServiceHeartbeatBody,
) {
  const { reports } = context.controller.duties
  const { voters, learners } = context.consensus.status()
  if (![...voters, ...learners].some(({ id }) => id === serviceId))
    throw new DmqError(
      'INVALID_REQUEST',
      `body serviceId: metadata node ${serviceId} is not a member of the quorum`,
    )
  const { agrees } = reports.heard(serviceId, metadataVersion, stateHash ?? null, strangers)
  return answer(context, agrees === false ? 'DIVERGED' : 'ONLINE', metadataVersion)
}

function answer(context: Context, brokerStatus: string, metadataVersion: number) {
  const { version } = context.metadata.image
  return {
    ack: true,
    currentVersion: version,
    controllerTerm: context.consensus.leadership.term,
    timestamp: context.clock.epoch(),
    brokerStatus,
    instructions: metadataVersion < version ? ['PULL_METADATA'] : [],
    expandIsr: [],
  }
}
