import { DmqError } from 'dmq-wire/base/errors'
import type { Acl } from 'dmq-wire/security/acl'
import { levelOf, NETWORKS_ARE_MATCHED } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { hostFault, isNetwork } from '../../../shared/security/acl-host.ts'

/** Throws INVALID_REQUEST for a rule that would be stored and listed, and do nothing. */
export function assertHostsCanMatch({ cluster }: Image, acls: readonly Acl[]): void {
  const level = levelOf(cluster)
  for (const { host } of acls) {
    const fault = hostFault(host)
    if (fault !== null) throw new DmqError('INVALID_REQUEST', fault)
    if (isNetwork(host) && level < NETWORKS_ARE_MATCHED)
      throw new DmqError(
        'INVALID_REQUEST',
        `the host ${host} is a network, which nodes of earlier releases ignore. It needs metadata.version ${NETWORKS_ARE_MATCHED}, and the cluster has ${level}: run dmq features upgrade`,
      )
  }
}
