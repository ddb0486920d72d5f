import { withStatus } from '../broker.ts'
import type { Decision, Moment } from '../decision.ts'
import type { Image } from '../image.ts'
import { brokerLeaves } from './partitions-of-broker.ts'
import { staleEpoch, unknownBroker } from './register-broker.ts'

/**
 * Notes that the controller has seen a broker go or come back. A broker that goes leaves every ISR, and others lead its
 * partitions. The epoch keeps a late verdict about an earlier incarnation from hitting the present one.
 */
export type UpdateBrokerStatusCommand = {
  readonly type: 'UpdateBrokerStatusCommand'
  readonly time: number
  readonly brokerId: number
  readonly brokerEpoch: number
  readonly status: 'ONLINE' | 'SHUTTING_DOWN' | 'OFFLINE'
  readonly reason: string
  /** Length of the broker's journal, as it was reported last. The next controller compares a disk that comes back with it. */
  readonly journalFrames?: number
}

export function decide(image: Image, command: UpdateBrokerStatusCommand, moment: Moment): Decision {
  const before = image.broker(command.brokerId)
  if (before === undefined) return unknownBroker(command.brokerId)
  if (before.brokerEpoch !== command.brokerEpoch) return staleEpoch(before, command.brokerEpoch)
  const { journalFrames } = command
  const known =
    journalFrames === undefined ? before : { ...before, resources: { ...before.resources, journalFrames } }
  const broker = withStatus(known, command.status, command.reason, moment.time)
  if (broker.status === before.status) return { changes: [] }
  return { changes: [{ kind: 'brokerSet', broker }, ...brokerLeaves(image, broker, 'none', moment)] }
}
