import { DmqError } from 'dmq-wire/base/errors'
import { hostIdOf, type OnHost } from '../../../shared/base/hosts.ts'
import { BROKERS_SHARE_HOSTS, levelOf } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'

/** Refuses a registration whose host placement would not see. Two copies of a partition could then lie on one machine. */
export function checkHost(image: Image, { brokerId, hostId }: OnHost): void {
  if (hostId === undefined) return
  const level = levelOf(image.cluster)
  if (level < BROKERS_SHARE_HOSTS)
    throw new DmqError(
      'INVALID_REQUEST',
      `broker ${brokerId} shares the machine of broker ${hostId}. That needs metadata.version ${BROKERS_SHARE_HOSTS}, and the cluster is at ${level}. ` +
        'Upgrade all nodes, then run dmq features upgrade; the broker waits until then.',
    )

  const first = image.broker(hostId)
  if (first !== undefined && hostIdOf(first) !== hostId)
    throw new DmqError(
      'INVALID_REQUEST',
      `broker ${brokerId} has host id ${hostId}, and broker ${hostId} is on host ${first.hostId}. Give all brokers of a machine the same: --host-id ${first.hostId}`,
    )
  const guest = image.brokers().find(other => other.hostId === brokerId)
  if (guest !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      `broker ${brokerId} has host id ${hostId}, and broker ${guest.brokerId} is on host ${brokerId}. Give all brokers of a machine the same: start broker ${guest.brokerId} with --host-id ${hostId} first`,
    )
}
