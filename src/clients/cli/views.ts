import type { BrokerView } from '../../shared/protocol/rest/schemas.ts'

/** Returns whether the broker is away and holds nothing. It is listed until `dmq broker remove` takes it out. */
export function isGhost({ status, replicas }: BrokerView): boolean {
  return status === 'OFFLINE' && replicas === 0
}
