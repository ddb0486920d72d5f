import type { BrokerView } from 'dmq-wire/rest/broker-schemas'

/** Returns whether the broker is away and holds nothing. It is listed until `dmq broker remove` takes it out. */
export function isGhost({ status, replicas }: BrokerView): boolean {
  return status === 'OFFLINE' && replicas === 0
}
