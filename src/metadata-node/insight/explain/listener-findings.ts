import type { Broker } from '../../../shared/metadata/broker.ts'
import { listenerFault } from '../../../shared/protocol/rest/texts/listener-fault.ts'
import { type Finding, finding } from './finding.ts'

/** Explains why Kafka's clients cannot reach a broker, although they reach others. */
export function listenerFindings(broker: Broker, active: readonly Broker[]): Finding[] {
  const fault = listenerFault(broker, active)
  if (fault === null) return []
  const remedy = 'start all storage nodes with --kafka-port, or with --listeners of the same names'
  return [finding('LISTENER_MISSING', `broker ${broker.brokerId} ${fault}`, { remedy })]
}
