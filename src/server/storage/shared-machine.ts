import { FatalError } from 'dmq-wire/base/errors'
import { namesLoopback } from 'dmq-wire/base/loopback'
import type { Service } from '../../shared/io/services.ts'

/**
 * Refuses a storage node that shares its address with an earlier one and names no `hostId`. It would count as a host of its own, so
 * all replicas of a partition could lie on one machine although the cluster has several. Only the operator knows whether the
 * address is a machine, or a load balancer before several.
 */
export function refuseUnnamedHost(self: Service, storage: readonly Service[]): void {
  const first = storage.find(({ host }) => host === self.host) ?? self
  if (first.id === self.id || namesLoopback(self.host) || storage.every(({ host }) => host === self.host))
    return
  throw new FatalError(
    `storage nodes ${first.id} and ${self.id} both have the host ${self.host}, and ${self.id} has no hostId. If they share a machine, give it --host-id ${first.hostId ?? first.id}, so that no partition has two replicas there. If they do not, give it --host-id ${self.id}`,
  )
}
