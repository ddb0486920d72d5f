import { DmqError } from 'dmq-wire/base/errors'
import type { Image } from '../../../shared/metadata/image.ts'
import type { StorageControllerHeartbeatBody } from '../../../shared/protocol/rest/isr-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { HeartbeatAnswer } from '../../../shared/protocol/rest/schemas.ts'
import type { ServiceHeartbeatBody } from '../../../shared/protocol/rest/sync-schemas.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { heard } from './heartbeat.ts'

/**
 * Further forms of the heartbeat, which the REST contract has. Each means the same as `POST /heartbeat/{brokerId}`, and has an answer of its own:
 *
 * | path | instructions |
 * |---|---|
 * | `/heartbeat` with `serviceType` STORAGE | PULL_METADATA, or none |
 * | `/storage-heartbeat` | PULL_METADATA, REREGISTER, or NONE |
 * | `/storage-controller-heartbeat` | PULL_METADATA where a role disagrees, or the metadata is old |
 */
export function serviceHeartbeatOfStorage(
  context: Context,
  { serviceId, metadataVersion = 0, brokerEpoch }: ServiceHeartbeatBody,
): Promise<HeartbeatAnswer> {
  return heard(context, { brokerId: serviceId, metadataVersion, brokerEpoch })
}

export const handleStorageHeartbeat = metadataEndpoint(routes.storageHeartbeat, async (context, { body }) => {
  const { serviceId: brokerId, metadataVersion, brokerEpoch, alive = true } = body
  const said = { brokerId, metadataVersion, brokerEpoch, wantFence: !alive }
  const isKnown = await heard(context, said).then(() => true, falseIfForgotten)
  const { version } = context.metadata.image
  const inSync = isKnown && metadataVersion >= version
  const instruction = !isKnown ? 'REREGISTER' : inSync ? 'NONE' : 'PULL_METADATA'
  return { success: isKnown, controllerMetadataVersion: version, inSync, instruction } as const
})

/** It is not registered, or another process registered in its place: registering again is the way back. */
function falseIfForgotten(error: unknown): boolean {
  if (error instanceof DmqError && ['UNKNOWN_BROKER', 'STALE_BROKER_EPOCH'].includes(error.code)) return false
  throw error
}

export const handleStorageControllerHeartbeat = metadataEndpoint(
  routes.storageControllerHeartbeat,
  async (context, { body }) => {
    const { nodeId: brokerId, metadataVersion, brokerEpoch, partitions } = body
    // The controller shows which partitions lag.
    const laggingPartitions = partitions
      .filter(({ lag = 0 }) => lag > 0)
      .map(({ topic, partition, lag }) => ({ topic, partition, lag }))
    const said = { brokerId, metadataVersion, brokerEpoch, health: { laggingPartitions } }
    const { currentVersion, controllerTerm, brokerStatus, expandIsr } = await heard(context, said)

    const { image } = context.metadata
    const disagreements = partitions.flatMap(report => disagreement(image, brokerId, report))

    const inSync = metadataVersion >= currentVersion
    return {
      success: disagreements.length === 0,
      controllerMetadataVersion: currentVersion,
      controllerTerm,
      inSync,
      brokerStatus,
      instructions: inSync && disagreements.length === 0 ? [] : ['PULL_METADATA'],
      expandIsr,
      disagreements,
    }
  },
)

type Report = StorageControllerHeartbeatBody['partitions'][number]

function disagreement(image: Image, nodeId: number, { topic, partition: id, role }: Report) {
  const row = image.topic(topic)?.rows[id]
  const partition = row === undefined ? null : image.partition(row)
  const isReplica = partition?.replicas.includes(nodeId) === true
  const should = !isReplica ? 'NONE' : partition?.leader === nodeId ? 'LEADER' : 'FOLLOWER'
  if (should === role) return []
  return [{ topic, partition: id, role: should, leaderEpoch: partition?.leaderEpoch ?? 0 }]
}
