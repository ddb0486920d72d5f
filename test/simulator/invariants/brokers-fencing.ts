import type { Command } from '../../../src/shared/metadata/command.ts'
import type { BrokerProcess } from '../brokers/broker-process.ts'
import { violated } from './violation.ts'

/** Least share of its time that a session lasts. Clocks run up to twice as fast. */
const LEAST_SHARE = 0.45

export type Fencing = {
  readonly command: Extract<Command, { type: 'UpdateBrokerStatusCommand' }>
  /** Time for which the controller that decided it has been one. Null: an older controller decided it. */
  readonly leadsForMs: number | null
  readonly sessionTimeoutMs: number
  /** The process on the broker's machine now. */
  readonly process: BrokerProcess | null
}

/**
 * Checks that a controller fences no broker for silence towards an earlier controller, takes no live process for dead, and
 * lets no broker in that does not know of its registration.
 */
export function checkFencing({ command, leadsForMs, sessionTimeoutMs, process }: Fencing): void {
  const { brokerId, brokerEpoch, status, by } = command
  const isThis = process?.node?.brokerEpoch === brokerEpoch
  if (status === 'ONLINE' && isThis && process.node!.metadataVersion < brokerEpoch)
    violated('B9', `broker ${brokerId} is ONLINE, and has not heard of its registration at ${brokerEpoch}`)

  if (status !== 'OFFLINE') return
  if (by === 'session timeout' && leadsForMs !== null && leadsForMs < LEAST_SHARE * sessionTimeoutMs)
    violated(
      'B9',
      `broker ${brokerId} is fenced for its silence by a controller that listens for ${leadsForMs} ms`,
    )
  if (by === 'lost connection' && isThis && process.listens)
    violated('B9', `broker ${brokerId} is fenced in epoch ${brokerEpoch} as dead, and its process lives`)
}
